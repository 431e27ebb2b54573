/** A source of unpredictable random numbers. */
export type Random = {
  /** Returns `count` random bytes, from 1 to 1024. */
  readonly bytes: (count: number) => Uint8Array;
  /** Returns a 32-bit seed for a `Prng`. */
  readonly seed: () => number;
};
