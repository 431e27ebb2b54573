/** A handle for a scheduled callback. */
export type Timer = {
  /** Cancels the timer. Safe to call at any time, even after the timer has fired. */
  readonly cancel: () => void;
};

/** A monotonic clock. No cluster decision depends on wall-clock time. */
export type Clock = {
  /**
   * Returns fractional milliseconds since an arbitrary origin. Never decreases. A client's clock
   * also advances while the machine sleeps.
   */
  readonly now: () => number;
  /**
   * Calls `then` once, after at least `ms` milliseconds. The timer does not keep the process alive.
   */
  readonly after: (ms: number, then: () => void) => Timer;
  /** Calls `then` once, in a later event loop iteration, after pending input has been read. */
  readonly soon: (then: () => void) => void;
};
