import { limits } from '../../base/index.ts';
import type { Registration } from '../../client/index.ts';
import { pause } from '../../io/async/index.ts';
import { systemClock } from '../../io/system/index.ts';

/** The initial delay and its growth factor, used until the check first passes. */
const startMsMin = 50;
const startGrowth = 1.25;

/**
 * Runs `check` repeatedly until `signal` aborts, and reports each change of state. Three
 * consecutive failures make a service `failing`, and one success makes it `passing`. A service that
 * has never passed is `failing` immediately. A new failure reason is reported after it occurs three
 * times in a row. `check` resolves with the failure reason, or `null`.
 */
export async function monitorHealth(
  check: () => Promise<string | null>,
  report: Registration['report'],
  signal: AbortSignal,
  clock = systemClock(),
): Promise<void> {
  const { checkRetryMs, checkEveryMs, checksFailedMax } = limits;
  let failures = checksFailedMax - 1;
  let last: string | null = null;
  let sameReasonCount = 0;
  // Poll quickly at first: a starting service is usually healthy soon, and a user may be waiting
  // for it.
  let startMs = startMsMin;
  /** The last reported failure reason, or `null` if the last report was `passing`. */
  let reported: string | null | undefined;
  while (!signal.aborted) {
    const reason = await check();
    if (signal.aborted) return;
    failures = reason === null ? 0 : failures + 1;
    sameReasonCount = reason === last ? sameReasonCount + 1 : 1;
    last = reason;
    const isConfirmed =
      reason === null || (reported ? sameReasonCount : failures) >= checksFailedMax;
    if (isConfirmed && reason !== reported) {
      reported = reason;
      report(reason === null ? 'passing' : 'failing', reason ?? '');
    }
    if (reason === null) startMs = checkRetryMs;
    await pause(clock, reason === null ? checkEveryMs : startMs, signal);
    startMs = Math.min(startGrowth * startMs, checkRetryMs);
  }
}
