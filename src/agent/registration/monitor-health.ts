import { limits } from '../../base/index.ts';
import type { Registration } from '../../client/index.ts';
import { pause } from '../../io/async/index.ts';
import { systemClock } from '../../io/system/index.ts';

export type CheckSchedule = {
  /** The delay after a successful check. */
  readonly intervalMs: number;
  /** The delay after a failed check. */
  readonly retryMs: number;
  /** The consecutive failures that make a service `failing`. */
  readonly failureThreshold: number;
  /** The consecutive successes that make a service `passing`. */
  readonly successThreshold: number;
};

export type ScheduledCheck = {
  /** Checks `address`, whose unresolved form is `name`. Resolves with the failure reason, or `null`. */
  readonly probe: (address: string, name: string, signal: AbortSignal) => Promise<string | null>;
  readonly schedule: CheckSchedule;
};

const defaultSchedule: CheckSchedule = {
  intervalMs: limits.checkEveryMs,
  retryMs: limits.checkRetryMs,
  failureThreshold: limits.checksFailedMax,
  successThreshold: 1,
};

/** The initial delay and its growth factor, used until the check first passes. */
const startMsMin = 50;
const startGrowth = 1.25;

/**
 * Runs `check` repeatedly until `signal` aborts, and reports each change of state. A service
 * that has never passed is `failing` immediately. A new failure reason is reported after it occurs
 * `schedule.failures` times in a row. `check` resolves with the failure reason, or `null`.
 */
export async function monitorHealth(
  check: () => Promise<string | null>,
  report: Registration['report'],
  signal: AbortSignal,
  schedule = defaultSchedule,
  clock = systemClock(),
): Promise<void> {
  const { intervalMs, retryMs, successThreshold } = schedule;
  let failures = schedule.failureThreshold - 1;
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
      reason === null
        ? sameReasonCount >= successThreshold
        : (reported ? sameReasonCount : failures) >= schedule.failureThreshold;
    if (isConfirmed && reason !== reported) {
      reported = reason;
      report(reason === null ? 'passing' : 'failing', reason ?? '');
    } else if (reported === undefined) {
      reported = `waiting for ${successThreshold} consecutive successful checks`;
      report('failing', reported);
    }
    if (reason === null) startMs = retryMs;
    await pause(clock, reason === null ? intervalMs : startMs, signal);
    startMs = Math.min(startGrowth * startMs, retryMs);
  }
}
