// Implements `Namespace.schedule`. Every process wakes at a due time and takes the lock. The record then
// tells it whether the time is still to run.
import {
  parseScheduleRecord,
  type ScheduleRecord,
  scheduleFileName,
} from '../../../core/locks/index.ts';
import { pause } from '../../../io/async/index.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import { captureOptions, checkString, scheduleRules, warn } from '../../common/index.ts';
import type { Holder } from '../../locks/index.ts';
import { RunRecord } from '../run-record.ts';
import { checkJobArguments, Runner } from '../runner.ts';
import type { JobDeps, NextTime } from '../types.ts';
import { closeTime, decide, type OpenRecord, type Situation } from './decide.ts';
import { catchUpModes } from './due.ts';
import type { ScheduledRun, ScheduleOptions } from './types.ts';

/** A node's time is cut to whole seconds, and two good clocks may differ a little. */
const nodeSlackMs = 2000;
/** A sleeping process notices a change of its clock after this long. */
const clockCheckMs = 60_000;
/** How long after a due time a process usually has the lock. */
const wakeMsMax = 5000;
/** A shorter run is never reported as hung. */
const hungMsMin = 60_000;

type Schedule = Pick<Situation, 'catchUp' | 'expression' | 'next' | 'timeZone'> & {
  readonly runner: Runner;
  readonly file: RunRecord;
  readonly task: (run: ScheduledRun) => unknown;
  /** On the monotonic clock. */
  readonly startedAtMs: number;
  /** The time of this process's previous turn. */
  turnMs: number | null;
};

/** When to take the lock again: once `waitMs` have passed, and the local clock shows `atMs`. */
type Wake = { readonly waitMs: number; readonly atMs: number };

const atOnce: Wake = { waitMs: 0, atMs: 0 };

export async function schedule(
  deps: JobDeps,
  [path, expression, task, given]: readonly [string, string, Schedule['task'], ScheduleOptions],
): Promise<void> {
  const { calendar, clock } = deps;
  const startedAtMs = clock.now();
  const options = captureOptions(given, scheduleRules);
  const { catchUp = 'latest', timeZone = 'UTC' } = options;
  checkString(expression, 'cron expression');
  checkJobArguments(path, task, options);
  checkString(timeZone, 'timeZone');
  if (!catchUpModes.includes(catchUp))
    throw new TypeError(`"catchUp" must be "latest", "all" or "none", not ${String(catchUp)}`);
  const next = calendar.parse(expression, timeZone);
  const runner = new Runner(deps, path, options);
  const file = new RunRecord(runner, scheduleFileName);
  const times = { catchUp, expression, next, timeZone };
  const job = { ...times, file, runner, startedAtMs, task, turnMs: null };
  const { stopped } = runner;

  await file.runJob(async () => {
    const queuedAtMs = clock.now();
    const { atMs, waitMs } = await file.withLock((holder) => takeTurn(job, holder, queuedAtMs));
    if (waitMs > 0) await pause(clock, Math.min(waitMs, clockCheckMs), stopped);
    while (!stopped.aborted && calendar.nowMs() < atMs)
      await pause(clock, Math.min(atMs - calendar.nowMs(), clockCheckMs), stopped);
    return null;
  });
}

/** Makes at most one attempt. */
async function takeTurn(job: Schedule, holder: Holder, queuedAtMs: number): Promise<Wake> {
  const { file, next, runner } = job;
  const { calendar, client, clock } = runner.deps;
  // Reading the record may write it, which must not outlast the lock if the other read fails.
  const reading = file.read(holder);
  const [text, entry] = await Promise.all([
    reading,
    client.read(holder.entry.path, { signal: runner.stopped }),
  ]).finally(() => reading);
  const localMs = calendar.nowMs();
  const stampMs = entry.file?.by?.time;
  const nodeMs = stampMs ? stampMs + clock.now() - queuedAtMs : localMs;
  const nowMs = Math.floor(Math.min(localMs, nodeMs + nodeSlackMs));
  const startMs = Math.floor(nowMs - (clock.now() - job.startedAtMs));
  const record = loadRecord(job, text, { localMs, nodeMs, nowMs, startMs });
  job.turnMs = nowMs;

  const step = decide(record, { ...job, former: parseFormer(job, record), nowMs, startMs });
  if (step.kind === 'sleep') {
    const updated = JSON.stringify(step.record);
    if (updated !== text) await file.write(holder, updated);
    const atMs = step.record.nextMs ?? Number.POSITIVE_INFINITY;
    // A record in the future may be deleted meanwhile.
    return { waitMs: atMs - nowMs, atMs: Math.min(atMs, next(localMs) ?? atMs) };
  }
  if (step.kind === 'giveUp') {
    await giveUp(job, holder, step.record, nowMs);
    return atOnce;
  }
  // Under the lock, so that the delay holds for all processes together.
  if (step.delayMs > 0) await pause(clock, step.delayMs, runner.stopped, holder.entry.lost);
  if (step.kind === 'run' && !runner.stopped.aborted && !holder.entry.isLost)
    await run(job, holder, step.record, nowMs + step.delayMs);
  return atOnce;
}

/** Returns the stored record, or else a new one. Warns of wrong clocks. */
function loadRecord(
  { expression, file, runner, timeZone, turnMs }: Schedule,
  text: string | null,
  { localMs, nodeMs, nowMs, startMs }: Record<'localMs' | 'nodeMs' | 'nowMs' | 'startMs', number>,
): ScheduleRecord {
  const { shownPath: path } = runner;
  const fasterMs = Math.floor(Math.max(localMs, nodeMs));
  const isClockWrong = Math.abs(localMs - nodeMs) > clockCheckMs;
  if (isClockWrong)
    warn(
      `The schedule "${path}" waits for the slower of two clocks: this machine's is more than a minute ${localMs > nodeMs ? 'ahead of' : 'behind'} the node's; correct the one that is wrong`,
    );
  const stored = text === null ? null : parseScheduleRecord(text);
  if (stored !== null && stored.throughMs > fasterMs + clockCheckMs)
    warn(
      `The schedule "${path}" is recorded as done until ${formatTimestamp(stored.throughMs)}, which is in the future; check the clocks, and if that record is wrong, delete "${file.shownPath}"`,
    );
  if (stored !== null) return stored;
  if (text !== null) {
    const message = `"${file.shownPath}" was damaged, so the schedule starts with its next time`;
    runner.report({ error: new Error(message) });
  }
  // A record that was deleted or damaged may have had runs since this process started.
  const throughMs = turnMs === null ? startMs : Math.max(turnMs, nowMs - wakeMsMax);
  const sinceMs = isClockWrong ? fasterMs : throughMs;
  const blank = { openMs: null, attempts: 0, nextMs: null, last: null };
  return { expression, timeZone, sinceMs, throughMs, ...blank };
}

/** Returns `null` for this process's own expression, and for one that this release rejects. */
function parseFormer(job: Schedule, { expression, timeZone }: ScheduleRecord): NextTime | null {
  if (expression === job.expression && timeZone === job.timeZone) return null;
  try {
    return job.runner.deps.calendar.parse(expression, timeZone);
  } catch {
    return null;
  }
}

async function run(
  { file, next, runner, task }: Schedule,
  holder: Holder,
  record: OpenRecord,
  nowMs: number,
): Promise<void> {
  const { attempts, openMs: dueMs } = record;
  const started = { ...record, attempts: attempts + 1, nextMs: next(dueMs) };
  const hungMs = Math.max(hungMsMin, (started.nextMs ?? Number.POSITIVE_INFINITY) - nowMs);
  const reportHang = (): void => {
    const text = `The run for ${formatTimestamp(dueMs)} has lasted ${Math.round(hungMs / 1000)} s, and later times wait for it; if it hangs, kill this process, and limit its runs with "runTimeoutMs"`;
    runner.report({ error: new Error(text) });
  };
  const outcome = await file.attempt(holder, {
    started,
    toEnded: (result) => ({
      ...(result.error === null ? closeTime(started) : started),
      last: { ...result, dueMs, attempt: started.attempts },
    }),
    work: (given, attempt) => {
      attempt.after(hungMs, reportHang);
      // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
      return task(Object.assign(given, { due: new Date(dueMs) }));
    },
  });
  if (outcome.kind === 'done') return;
  const setback = outcome.kind === 'failed' ? outcome : outcome.loss;
  if (setback !== null) runner.report(setback);
}

async function giveUp(
  { file, runner }: Schedule,
  holder: Holder,
  record: OpenRecord,
  nowMs: number,
): Promise<void> {
  const { attempts, openMs: dueMs } = record;
  const { processName: worker } = runner.deps;
  const last =
    record.last?.dueMs === dueMs
      ? record.last
      : { worker, endedMs: nowMs, error: 'It was interrupted', dueMs };
  await file.write(holder, JSON.stringify({ ...closeTime(record), last, givenUp: last }));
  const count = attempts === 1 ? '1 attempt' : `${attempts} attempts`;
  const text = `The run for ${formatTimestamp(dueMs)} is given up after ${count}, because a later time is due; with "catchUp: 'all'", later times would wait for it`;
  runner.report({ error: new Error(text) });
}
