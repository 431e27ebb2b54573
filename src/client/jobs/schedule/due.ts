// Decides which time of a schedule is due. All times are Unix times in milliseconds.
import type { NextTime } from '../types.ts';

export const catchUpModes = ['latest', 'all', 'none'] as const;
export type CatchUp = (typeof catchUpModes)[number];

/** A time counts as missed after this long. It exceeds a failover and the lease of a crashed process. */
const graceMs = 60_000;

/** Returns the time after `afterMs` and up to `untilMs` that should run next. */
export function findDue(
  next: NextTime,
  catchUp: CatchUp,
  { afterMs, untilMs, nowMs }: Record<'afterMs' | 'untilMs' | 'nowMs', number>,
): number | null {
  const findFirst = (fromMs: number): number | null => {
    const ms = next(fromMs);
    return ms !== null && ms <= untilMs ? ms : null;
  };
  let dueMs = findFirst(catchUp === 'none' ? Math.max(afterMs, nowMs - graceMs) : afterMs);
  if (dueMs === null || catchUp === 'all' || findFirst(dueMs) === null) return dueMs;
  // Bisects, so that a long downtime costs no more than a short one.
  for (let endMs = untilMs; endMs - dueMs >= 1000;) {
    const middleMs: number = Math.floor((dueMs + endMs) / 2);
    const laterMs = findFirst(middleMs);
    if (laterMs === null) endMs = middleMs;
    else dueMs = laterMs;
  }
  return dueMs;
}
