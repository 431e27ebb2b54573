const timeoutMs = 45_000;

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
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}
