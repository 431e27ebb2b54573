// Implements `Namespace.schedule`. Every process wakes at a due time and takes the lock. The record then
// tells it whether the time is still to run.
import { backoffMs, errorMessage, rethrowAsPartial } from '../../../base/index.ts';
import {
  parseScheduleRecord,
  type ScheduleRecord,
  scheduleFileName,
} from '../../../core/locks/index.ts';
import { forwardAbort, pause } from '../../../io/async/index.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import {
  captureOptions,
  checkAbsolute,
  checkFunction,
  checkLeaseLength,
  checkString,
  scheduleRules,
  warn,
  warnEachTime,
} from '../../common/index.ts';
import { childPath, defaultLengthMs, type Lock } from '../../locks/index.ts';
import { isTemporary } from '../../transport/index.ts';
import { attempt, type Caller, toResult, writeRecord } from '../attempt.ts';
import { isSurvivable, retryDelayMs } from '../job-errors.ts';
import type { RunDeps, ScheduledRun, ScheduleOptions } from '../types.ts';
import { catchUpModes, findDue, type NextTime } from './due.ts';

/** A node's time is cut to whole seconds, and two good clocks may differ a little. */
const nodeSlackMs = 2000;
/** A sleeping process notices a change of its clock after this long. */
const clockCheckMs = 60_000;
/** How long after a due time a process usually has the lock. */
const wakeMsMax = 5000;
const repeatMsMin = 1000;
const repeatMsMax = 60_000;

type Schedule = Caller &
  Required<Pick<ScheduleOptions, 'catchUp' | 'timeZone'>> & {
    readonly expression: string;
    readonly next: NextTime;
    readonly task: (run: ScheduledRun) => unknown;
    readonly stopped: AbortSignal;
    readonly report: (error: unknown) => void;
    /** On the monotonic clock. */
    readonly startedAtMs: number;
    hasRun: boolean;
    /** The time of this process's previous turn. */
    turnMs: number | null;
  };

/** When to take the lock again: once `waitMs` have passed, and the local clock shows `atMs`. */
type Wake = { readonly waitMs: number; readonly atMs: number };

const atOnce: Wake = { waitMs: 0, atMs: 0 };

export async function schedule(
  deps: RunDeps,
  [path, expression, task, given]: readonly [string, string, Schedule['task'], ScheduleOptions],
): Promise<void> {
  const { calendar, client, clock, drainSignal, prng, processName: body } = deps;
  const startedAtMs = clock.now();
  const options = captureOptions(given, scheduleRules);
  const { catchUp = 'latest', lengthMs = defaultLengthMs, onRetry, timeZone = 'UTC' } = options;
  checkString(path, 'path');
  checkAbsolute(path);
  checkString(expression, 'cron expression');
  checkFunction(task, 'task');
  checkString(timeZone, 'timeZone');
  checkLeaseLength(lengthMs, 'lengthMs');
  if (onRetry !== undefined) checkFunction(onRetry, 'onRetry option');
  if (!catchUpModes.includes(catchUp))
    throw new TypeError(`"catchUp" must be "latest", "all" or "none", not ${String(catchUp)}`);
  const next = await calendar.parse(expression, timeZone);
  const report = (error: unknown): void => {
    if (onRetry !== undefined) onRetry(error);
    else if (!isTemporary(error)) warnEachTime(`The schedule "${path}": ${errorMessage(error)}`);
  };
  const stop = new AbortController();
  const { signal } = stop;
  for (const cause of [options.signal, drainSignal]) if (cause) forwardAbort(stop, cause);
  const parts = { deps, path, expression, timeZone, catchUp, next, task, report, startedAtMs };
  const job: Schedule = {
    ...parts,
    cancel: options.signal,
    lengthMs,
    stopped: signal,
    hasRun: false,
    turnMs: null,
  };

  try {
    for (let failures = 0, hasStarted = false; !signal.aborted;) {
      const queuedAtMs = clock.now();
      try {
        const turn = (lock: Lock): Promise<Wake> => takeTurn(job, lock, queuedAtMs);
        const { atMs, waitMs } = await client.withLock(path, turn, {
          body,
          lengthMs: job.lengthMs,
          signal,
        });
        [failures, hasStarted] = [0, true];
        if (waitMs > 0) await pause(clock, Math.min(waitMs, clockCheckMs), signal);
        while (!signal.aborted && calendar.nowMs() < atMs)
          await pause(clock, Math.min(atMs - calendar.nowMs(), clockCheckMs), signal);
      } catch (error) {
        if (signal.aborted) return;
        if (!(hasStarted ? isSurvivable(error) : isTemporary(error))) throw error;
        report(error);
        await pause(clock, retryDelayMs(failures++, error, prng), signal);
      }
    }
  } catch (error) {
    if (job.hasRun) rethrowAsPartial(error);
    throw error;
  } finally {
    // Removes the listeners from the two signals.
    stop.abort();
  }
}

/** Makes at most one attempt. */
async function takeTurn(job: Schedule, lock: Lock, queuedAtMs: number): Promise<Wake> {
  const { catchUp, deps, expression, next, path, stopped: signal, timeZone } = job;
  const { calendar, client, clock } = deps;
  const recordPath = childPath(path, scheduleFileName);
  const [{ file }, entry] = await Promise.all([
    client.read(recordPath, { signal }),
    client.read(lock.path, { signal }),
  ]);
  const localMs = calendar.nowMs();
  const stampMs = entry.file?.by?.time;
  const nodeMs = stampMs ? stampMs + clock.now() - queuedAtMs : localMs;
  const isClockWrong = Math.abs(localMs - nodeMs) > clockCheckMs;
  if (isClockWrong)
    warn(
      `The schedule "${path}" waits for the slower of two clocks: this machine's is more than a minute ${localMs > nodeMs ? 'ahead of' : 'behind'} the node's; correct the one that is wrong`,
    );
  const nowMs = Math.floor(Math.min(localMs, nodeMs + nodeSlackMs));
  const startMs = Math.floor(nowMs - (clock.now() - job.startedAtMs));
  const stored = file && parseScheduleRecord(file.text());
  if (file !== null && stored === null)
    job.report(new Error(`"${recordPath}" was damaged, so the schedule starts with its next time`));
  const own = { expression, timeZone };
  // A record that was deleted or damaged may have had runs since this process started.
  const throughMs = job.turnMs === null ? startMs : Math.max(job.turnMs, nowMs - wakeMsMax);
  job.turnMs = nowMs;
  const sinceMs = isClockWrong ? Math.floor(Math.max(localMs, nodeMs)) : throughMs;
  const blank = { sinceMs, throughMs, openMs: null, attempts: 0, nextMs: null, last: null };
  let record: ScheduleRecord = stored ?? { ...own, ...blank };
  const find = (times: NextTime, untilMs: number): number | null =>
    record.sinceMs > nowMs
      ? findDue(times, 'none', { afterMs: record.throughMs, untilMs, nowMs })
      : findDue(times, catchUp, {
          afterMs: Math.max(record.sinceMs, record.throughMs),
          untilMs,
          nowMs,
        });
  if (record.throughMs > Math.max(localMs, nodeMs) + clockCheckMs)
    warn(
      `The schedule "${path}" is recorded as done until ${formatTimestamp(record.throughMs)}, which is in the future; check the clocks, and if that record is wrong, delete "${recordPath}"`,
    );

  let dueMs = record.openMs;
  if (dueMs === null && (record.expression !== expression || record.timeZone !== timeZone)) {
    // The time before this process started belongs to the recorded expression.
    const former = await calendar.parse(record.expression, record.timeZone).catch(() => null);
    dueMs = former && find(former, startMs);
    if (dueMs === null)
      record = { ...record, ...own, throughMs: Math.max(record.throughMs, startMs) };
  }
  dueMs ??= find(next, nowMs);
  if (dueMs !== null) return run(job, lock, { ...record, openMs: dueMs });

  const nextMs = next(Math.max(record.throughMs, nowMs));
  record = { ...record, nextMs };
  if (JSON.stringify(record) !== file?.text()) await writeRecord(deps, lock, recordPath, record);
  const atMs = nextMs ?? Number.POSITIVE_INFINITY;
  // A record in the future may be deleted meanwhile.
  return { waitMs: atMs - nowMs, atMs: Math.min(atMs, next(localMs) ?? atMs) };
}

async function run(
  job: Schedule,
  lock: Lock,
  record: ScheduleRecord & { readonly openMs: number },
): Promise<Wake> {
  const { deps, next, path, stopped } = job;
  const { attempts, openMs: dueMs } = record;
  // Under the lock, so that the delay holds for all processes together.
  if (attempts > 0)
    await pause(deps.clock, backoffMs(attempts - 1, repeatMsMin, repeatMsMax), stopped, lock.lost);
  if (stopped.aborted || lock.isLost) return atOnce;
  const recordPath = childPath(path, scheduleFileName);
  const started = { ...record, attempts: attempts + 1, nextMs: next(dueMs) };
  await writeRecord(deps, lock, recordPath, started);
  job.hasRun = true;
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  const due = new Date(dueMs);
  const outcome = await attempt(job, lock, (given) => job.task(Object.assign(given, { due })));
  const last = { ...toResult(deps, outcome), dueMs };
  const done = outcome.kind === 'done' && { throughMs: dueMs, openMs: null, attempts: 0 };
  try {
    await writeRecord(deps, lock, recordPath, { ...started, ...done, last });
  } finally {
    if (outcome.kind === 'failed') job.report(outcome.error);
  }
  return atOnce;
}
