import { backoffMs, type Prng } from '../../base/index.ts';

/** The first and the longest delay, by what the caller waits for. */
const delaysMs = {
  /** The end of an outage must be noticed well within a lease. */
  outage: [50, 1000],
  /** A full cluster or a failing function may need an operator. */
  failure: [200, 30_000],
} as const;

/**
 * Returns the delay before retry `n` (from 0). It is drawn from the upper half of a range that
 * doubles, so that the clients of a failed node do not all return at once.
 */
export function retryDelayMs(
  n: number,
  prng: Prng,
  cause: keyof typeof delaysMs = 'outage',
): number {
  const [minMs, maxMs] = delaysMs[cause];
  const spanMs = backoffMs(n, minMs, maxMs);
  return spanMs / 2 + prng.below(spanMs / 2);
}
