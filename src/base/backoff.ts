/** Exponential backoff: `minMs` for attempt 0, doubled for each further attempt, up to `maxMs`. Callers add jitter. */
export const backoffMs = (attempt: number, minMs: number, maxMs: number): number =>
  Math.min(maxMs, minMs * 2 ** attempt);
