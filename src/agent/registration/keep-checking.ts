import { limits } from '../../base/index.ts';
import type { Registration } from '../../client/index.ts';
import { pause } from '../../io/async/index.ts';
import { systemClock } from '../../io/system/index.ts';

/** The first pause while it never passed, and how much longer each is than the one before. */
const startMsMin = 50;
const startGrowth = 1.25;

/**
 * Checks again and again until `signal`, and reports each change: the third failure in a row makes it `failing`, the
 * first success heals it. What never passed is `failing` at once. Another reason counts when it came three times in a
 * row. `check` resolves with why it failed, or `null`.
 */
export async function keepChecking(
  check: () => Promise<string | null>,
  report: Registration['report'],
  signal: AbortSignal,
  clock = systemClock(),
): Promise<void> {
  const { checkAgainMs, checkEveryMs, checksFailedMax } = limits;
  let failures = checksFailedMax - 1;
  let last: string | null = null;
  let alike = 0;
  // What is being started is soon well, and people wait for it.
  let startMs = startMsMin;
  /** Why it was failing when that was last reported; `null`: it was well. */
  let told: string | null | undefined;
  while (!signal.aborted) {
    const why = await check();
    if (signal.aborted) return;
    failures = why === null ? 0 : failures + 1;
    alike = why === last ? alike + 1 : 1;
    last = why;
    const isSure = why === null || (told ? alike : failures) >= checksFailedMax;
    if (isSure && why !== told) {
      told = why;
      report(why === null ? 'passing' : 'failing', why ?? '');
    }
    if (why === null) startMs = checkAgainMs;
    await pause(clock, why === null ? checkEveryMs : startMs, signal);
    startMs = Math.min(startGrowth * startMs, checkAgainMs);
  }
}
