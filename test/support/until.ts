const timeoutMs = 45_000;
/** Taken before a test can install fake timers. */
const setRealTimeout = setTimeout;

/**
 * Polls `condition` until it is true.
 *
 * @throws Error naming `what` after 45 seconds.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what = String(condition),
  everyMs = 5,
): Promise<void> {
  const deadline = Date.now() + timeoutMs;
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`Timed out waiting for: ${what}`);
    await new Promise((resolve) => setRealTimeout(resolve, everyMs));
  }
}

/** Repeats `check` until it no longer throws. After 45 seconds, it throws the last error. */
export async function eventually(check: () => unknown): Promise<void> {
  let lastError: unknown;
  const passes = async () => {
    try {
      await check();
      return true;
    } catch (error) {
      lastError = error;
      return false;
    }
  };
  await until(passes, 'a check to pass', 20).catch(() => Promise.reject(lastError));
}
