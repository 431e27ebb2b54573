import { nowMs, poll } from '../../firedrills/support/wait.ts';

/**
 * Polls `condition` until it is true. Most conditions hold at once. The others are polled less and
 * less often, to leave them the CPU. An expensive condition, such as one that starts a process, is
 * followed by a pause of its own duration, up to half a second.
 *
 * @throws Error naming `what` after 90 seconds.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what = String(condition),
  everyMs = 1,
): Promise<void> {
  let startMs = 0;
  const check = () => {
    startMs = nowMs();
    return condition();
  };
  const backOff = (attempt: number) => {
    const tookMs = nowMs() - startMs;
    return Math.max(everyMs, tookMs > 100 ? Math.min(tookMs, 500) : Math.min(attempt, 50));
  };
  await poll(what, check, { timeoutMs: 90_000, everyMs: backOff });
}

/** Repeats `check` until it no longer throws, and returns its result. After 90 seconds, it throws the last error. */
export async function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  let result: T;
  let lastError: unknown;
  const passes = async () => {
    try {
      result = await check();
      return true;
    } catch (error) {
      lastError = error;
      return false;
    }
  };
  await until(passes).catch(() => Promise.reject(lastError));
  return result;
}
