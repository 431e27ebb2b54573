const timeoutMs = 90_000;
/** Taken before a test can install fake timers. */
const setRealTimeout = setTimeout;

/** Most conditions hold at once. The others are polled less and less often, to leave them the CPU. */
const pause = (attempt: number, leastMs = 1) =>
  new Promise((resolve) => setRealTimeout(resolve, Math.max(leastMs, Math.min(attempt, 50))));

/**
 * Polls `condition` until it is true.
 *
 * @throws Error naming `what` after 90 seconds.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what = String(condition),
  everyMs = 1,
): Promise<void> {
  const deadline = Date.now() + timeoutMs;
  for (let attempt = 0; !(await condition()); attempt++) {
    if (Date.now() > deadline) throw new Error(`Timed out waiting for: ${what}`);
    await pause(attempt, everyMs);
  }
}

/** Repeats `check` until it no longer throws, and returns its result. After 90 seconds, it throws the last error. */
export async function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  const deadline = Date.now() + timeoutMs;
  for (let attempt = 0; ; attempt++) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await pause(attempt);
  }
}
