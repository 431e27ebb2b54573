const lastMsMax = 32_000;

/**
 * Runs `attempt` with a duration that doubles until it passes, and throws the error of the longest one.
 * It is for a real timer that must fire, but not before some real work is done, where no fake clock
 * can reach it.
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
    }
  }
}
