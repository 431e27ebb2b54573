import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/**
 * Resolves when `signal` is aborted. Returns how long the process had just stalled, or 0 if that was too short to
 * cost a lease of `lengthMs`. Without this, such a loss would pass for an outage.
 */
export async function measureLastStall(
  clock: Clock,
  lengthMs: number,
  signal: AbortSignal,
): Promise<number> {
  let [stallMs, earlierStallMs] = [0, 0];
  while (!signal.aborted) {
    const startMs = clock.now();
    await pause(clock, lengthMs / 4, signal);
    [stallMs, earlierStallMs] = [clock.now() - startMs, stallMs];
  }
  const longestMs = Math.round(Math.max(stallMs, earlierStallMs));
  return longestMs < lengthMs / 2 ? 0 : longestMs;
}
