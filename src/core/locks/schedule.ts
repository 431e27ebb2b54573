// The records of a schedule and of a step that runs once. docs/reference/jobs.md has their rules.
import { backoffMs, isRecord, parseRecord } from '../../base/index.ts';

/** Each is a file in the directory of the job's lock. */
export const scheduleFileName = '.schedule';
export const onceFileName = '.once';

/** How an attempt ended. All times are Unix times in milliseconds. */
export type RunResult = {
  readonly worker: string;
  readonly endedMs: number;
  /** Masked. `null` if the work is done. */
  readonly error: string | null;
};

/** The `error` of a run whose function could have seen a request to stop. */
export const stoppedRunError = 'It was asked to stop';

/** While an attempt has not ended, `endedMs` is its start, and `error` says so. */
export type OnceRecord = RunResult & {
  /** The token of that attempt's lock. */
  readonly openToken?: number;
};

export type ScheduledResult = RunResult & {
  readonly dueMs: number;
  /** From 1. The records of 0.11.0 lack it. */
  readonly attempt?: number;
};

export type ScheduleRecord = {
  readonly expression: string;
  readonly timeZone: string;
  /** The start of the schedule by the faster of two clocks. No earlier time is made up for. */
  readonly sinceMs: number;
  /** Every due time up to this one has run, or was skipped. */
  readonly throughMs: number;
  /** The due time that has started, and is not done. */
  readonly openMs: number | null;
  /** How often it has started. */
  readonly attempts: number;
  readonly nextMs: number | null;
  readonly last: ScheduledResult | null;
  /** The last attempt at the latest time that started and never succeeded. */
  readonly givenUp?: ScheduledResult;
  /** The attempt that has not ended. It still runs if the lock has this token. */
  readonly running?:
    | { readonly worker: string; readonly sinceMs: number; readonly token: number }
    | undefined;
  /** Unlike `last`, these two include manual runs, which have no `dueMs`. */
  readonly lastSuccess?: TimedResult;
  readonly lastFailure?: TimedResult;
};

type TimedResult = RunResult & { readonly startedMs: number; readonly dueMs?: number };

/** The final newline tells this release's records from those of 0.11.0, which would copy a field but drops it. */
export const formatJobRecord = (record: object): string => `${JSON.stringify(record)}\n`;

/** Returns true if the process that wrote a schedule's record also announces itself. */
export const announcesProcesses = (text: string): boolean => text.endsWith('\n');

/** Returns the delay before a time that has started this often is repeated. */
export const toRepeatDelayMs = (attempts: number): number => backoffMs(attempts - 1, 1000, 60_000);

const timeMsMax = 2 ** 47;

const isTime = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) < timeMsMax;

export const isRunResult = (value: unknown): value is RunResult & Record<string, unknown> =>
  isRecord(value) &&
  typeof value['worker'] === 'string' &&
  isTime(value['endedMs']) &&
  (value['error'] === null || typeof value['error'] === 'string');

const isScheduledResult = (value: unknown): boolean => isRunResult(value) && isTime(value['dueMs']);

const isTimedResult = (value: unknown): boolean =>
  isRunResult(value) && isTime(value['startedMs']) && isTime(value['dueMs'] ?? 0);

const isRunning = (value: unknown): boolean =>
  isRecord(value) && typeof value['worker'] === 'string' && isTime(value['sinceMs']);

/** Returns `null` for a damaged record. */
export function parseOnceRecord(text: string): OnceRecord | null {
  const record = parseRecord(text);
  return isRunResult(record) ? record : null;
}

/** Returns `null` for a damaged record. */
export function parseScheduleRecord(text: string): ScheduleRecord | null {
  const record = parseRecord(text) ?? {};
  const { attempts, expression, last, nextMs, openMs, sinceMs, throughMs, timeZone } = record;
  const isValid =
    [expression, timeZone].every((one) => typeof one === 'string') &&
    [sinceMs, throughMs, attempts, openMs ?? 0, nextMs ?? 0].every(isTime) &&
    ![openMs, nextMs].includes(undefined) &&
    (last === null || isScheduledResult(last)) &&
    (record['running'] === undefined || isRunning(record['running'])) &&
    [record['lastSuccess'], record['lastFailure']].every(
      (one) => one === undefined || isTimedResult(one),
    ) &&
    (record['givenUp'] === undefined || isScheduledResult(record['givenUp']));
  return isValid ? (record as ScheduleRecord) : null;
}
