/** A monotonic time in milliseconds. */
export const nowMs = (): number => performance.now();

export const pause = (ms: number): Promise<void> => new Promise((r) => setTimeout(r, ms));

/** Timeouts are multiplied by this factor to allow for a busy machine. */
export const slowMachineFactor = 3;

/**
 * Calls `poll` until it returns a value other than `null`. Returns that value and the elapsed time.
 *
 * @throws after `slowMachineFactor` times `withinMs`, with `what` and the last error in the
 * message.
 */
export async function until<T>(
  what: string,
  withinMs: number,
  poll: () => Promise<T | null> | T | null,
  everyMs = 20,
): Promise<{ value: T; tookMs: number }> {
  const startMs = nowMs();
  const timeoutMs = slowMachineFactor * withinMs;
  let last: unknown = null;
  for (;;) {
    try {
      const value = await poll();
      if (value !== null) return { value, tookMs: Math.round(nowMs() - startMs) };
    } catch (error) {
      last = error;
    }
    if (nowMs() - startMs > timeoutMs) {
      const seen = last instanceof Error ? ` (last: ${last.message})` : '';
      throw new Error(`Timed out after ${timeoutMs} ms waiting for ${what}${seen}`);
    }
    await pause(everyMs);
  }
}

export function expect(condition: boolean, claim: string): void {
  if (!condition) throw new Error(`Expected: ${claim}`);
}

export function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}
