import { rejectUnknownOptions } from './known-options.ts';

/** Taken before a test can install fake timers. */
const setRealTimeout = setTimeout;

/** A monotonic time in milliseconds. */
export const nowMs: () => number = performance.now.bind(performance);

export const pause = (ms: number): Promise<void> => new Promise((r) => setRealTimeout(r, ms));

type PollOptions = {
  readonly timeoutMs?: number;
  /** The delay after each attempt, or a function of the attempt's number that returns it. */
  readonly everyMs?: number | ((attempt: number) => number);
};

/**
 * Calls `read` until its result is truthy, and returns that. An error ends the wait.
 *
 * @throws after `timeoutMs`, with `what` in the message.
 */
export async function poll<T>(
  what: string,
  read: () => Promise<T | false> | T | false,
  { timeoutMs = 60_000, everyMs = 50, ...rest }: PollOptions = {},
): Promise<T> {
  rejectUnknownOptions(rest);
  const endMs = nowMs() + timeoutMs;
  for (let attempt = 0; ; attempt++) {
    const value = await read();
    if (value) return value;
    if (nowMs() > endMs) throw new Error(`Timed out after ${timeoutMs} ms waiting for ${what}`);
    await pause(typeof everyMs === 'number' ? everyMs : everyMs(attempt));
  }
}

/** Timeouts are multiplied by this factor to allow for a busy machine. */
export const slowMachineFactor = 3;

/**
 * Polls during faults: calls `read` until it neither throws nor returns `null`. Returns its value and
 * the elapsed time.
 *
 * @throws after `slowMachineFactor` times `withinMs`, with `what` and the last error in the
 * message.
 */
export async function until<T>(
  what: string,
  withinMs: number,
  read: () => Promise<T | null> | T | null,
  everyMs = 20,
): Promise<{ value: T; tookMs: number }> {
  const startMs = nowMs();
  let last: unknown = null;
  const attempt = async (): Promise<{ value: T; tookMs: number } | false> => {
    try {
      const value = await read();
      return value !== null && { value, tookMs: Math.round(nowMs() - startMs) };
    } catch (error) {
      last = error;
      return false;
    }
  };
  const timeoutMs = slowMachineFactor * withinMs;
  return await poll(what, attempt, { timeoutMs, everyMs }).catch((timeout: Error) => {
    throw last instanceof Error ? new Error(`${timeout.message} (last: ${last.message})`) : timeout;
  });
}

export function expect(condition: boolean, claim: string): void {
  if (!condition) throw new Error(`Expected: ${claim}`);
}

export function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}
