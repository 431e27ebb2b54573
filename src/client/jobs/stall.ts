import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** Each is an upper bound, which includes one interval. */
type Stalls = {
  /** The stall that has just ended. */
  readonly lastMs: number;
  readonly longestMs: number;
};

/** Resolves when `signal` is aborted. Without this, a lease that a stall has cost would pass for an outage. */
export async function measureStalls(
  clock: Clock,
  intervalMs: number,
  signal: AbortSignal,
): Promise<Stalls> {
  let latestMs = 0;
  let previousMs = 0;
  let longestMs = 0;
  while (!signal.aborted) {
    const startMs = clock.now();
    await pause(clock, intervalMs, signal);
    previousMs = latestMs;
    latestMs = Math.round(clock.now() - startMs);
    longestMs = Math.max(longestMs, latestMs);
  }
  return { lastMs: Math.max(latestMs, previousMs), longestMs };
}
