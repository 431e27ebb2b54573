const lastMsMax = 32_000;

/**
 * Runs `attempt` with a duration that doubles until it passes, and throws the error of the longest one.
 * It is for a real timer that must fire, but not before some real work is done, where no fake clock
 * can reach it. Failed attempts are printed. Use `expect.soft` for what must hold at any speed, since
 * that fails the test even if a later attempt passes.
 */
export async function withEnoughTime<T>(
  firstMs: number,
  attempt: (ms: number) => Promise<T>,
): Promise<T> {
  for (let ms = firstMs; ; ms *= 2) {
    try {
      return await attempt(ms);
    } catch (error) {
      if (2 * ms > lastMsMax) throw error;
      console.warn(`Trying again, because ${ms} ms may have been too short: ${error}`);
    }
  }
}
