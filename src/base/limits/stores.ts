/** The limits of `doozer/stores`. */
export const storesLimits = {
  /** How long a session whose cookie has no expiry lasts after its last use. */
  storeSessionIdleMs: 24 * 3600 * 1000,
  /** The most by which a session outlasts its cookie. A save adds a twentieth of the cookie's time. */
  storeSessionMarginMsMax: 10 * 60 * 1000,
  /** The shortest time for which the id of a destroyed session stays blocked. */
  storeSessionDestroyedMsMin: 60 * 1000,
  /** The visitors over their limit that one store remembers. The next hit of a forgotten one costs a write. */
  storeFullWindowsMax: 100_000,
} as const;
