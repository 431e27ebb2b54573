// Decides from a schedule's record what the holder of its lock does next.
import {
  type ScheduleRecord,
  stoppedRunError,
  toRepeatDelayMs,
} from '../../../core/locks/index.ts';
import type { NextTime } from '../types.ts';
import { type CatchUp, findDue } from './due.ts';

/** A run that kills its process must not hold up the later times for ever. */
const interruptedAttemptsMax = 3;
const never = Number.POSITIVE_INFINITY;

/** What one process knows about the schedule. */
export type Situation = Pick<ScheduleRecord, 'expression' | 'timeZone'> & {
  readonly catchUp: CatchUp;
  readonly next: NextTime;
  /** The times of the recorded expression, if that is another one. They apply until `startMs`. */
  readonly former: NextTime | null;
  /** When this process started the schedule. */
  readonly startMs: number;
  readonly nowMs: number;
};

export type OpenRecord = ScheduleRecord & { readonly openMs: number };

export type Step =
  | {
      readonly kind: 'run';
      readonly record: OpenRecord;
      readonly delayMs: number;
      /** When a later time would take the place of this one. */
      readonly untilMs: number;
    }
  /** The open time cannot be repeated before a later one is due. */
  | { readonly kind: 'wait'; readonly delayMs: number }
  | { readonly kind: 'giveUp'; readonly record: OpenRecord }
  | { readonly kind: 'sleep'; readonly record: ScheduleRecord };

export function decide(record: ScheduleRecord, situation: Situation): Step {
  const { catchUp, next, nowMs } = situation;
  if (isOpen(record)) return resume(record, situation);
  const found = openDueTime(record, situation, catchUp);
  if (isOpen(found)) return { kind: 'run', record: found, delayMs: 0, untilMs: never };
  return { kind: 'sleep', record: { ...found, nextMs: next(Math.max(found.throughMs, nowMs)) } };
}

export const closeTime = (record: OpenRecord): ScheduleRecord => ({
  ...record,
  throughMs: record.openMs,
  openMs: null,
  attempts: 0,
});

const isOpen = (record: ScheduleRecord): record is OpenRecord => record.openMs !== null;

/** Decides about a time that has started, and is not done. */
function resume(record: OpenRecord, situation: Situation): Step {
  const { catchUp, next, nowMs } = situation;
  const { attempts, last, openMs } = record;
  const delayMs = toRepeatDelayMs(attempts);
  const hasEnded = last?.dueMs === openMs && (last.attempt ?? attempts) === attempts;
  const hasFailed = hasEnded && last.error !== stoppedRunError;
  const holdsUpLaterTimes =
    catchUp === 'all' || (catchUp === 'latest' && !hasFailed && attempts < interruptedAttemptsMax);
  if (holdsUpLaterTimes) return { kind: 'run', record, delayMs, untilMs: never };
  if (isOpen(openDueTime(closeTime(record), situation, 'latest')))
    return { kind: 'giveUp', record };
  const untilMs = next(Math.max(openMs, nowMs)) ?? never;
  return untilMs - nowMs <= delayMs
    ? { kind: 'wait', delayMs: untilMs - nowMs }
    : { kind: 'run', record, delayMs, untilMs };
}

/** Returns the record with the time that is due, if any, as its open one. */
function openDueTime(
  record: ScheduleRecord,
  { expression, former, next, nowMs, startMs, timeZone }: Situation,
  catchUp: CatchUp,
): ScheduleRecord {
  const find = ({ sinceMs, throughMs }: ScheduleRecord, times: NextTime, untilMs: number) =>
    sinceMs > nowMs
      ? findDue(times, 'none', { afterMs: throughMs, untilMs, nowMs })
      : findDue(times, catchUp, { afterMs: Math.max(sinceMs, throughMs), untilMs, nowMs });
  if (record.expression === expression && record.timeZone === timeZone)
    return { ...record, openMs: find(record, next, nowMs) };
  const missedMs = former && find(record, former, startMs);
  if (missedMs !== null) return { ...record, openMs: missedMs };
  const throughMs = Math.max(record.throughMs, startMs);
  const adopted = { ...record, expression, timeZone, throughMs };
  return { ...adopted, openMs: find(adopted, next, nowMs) };
}
