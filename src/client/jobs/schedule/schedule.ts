// Implements `Namespace.schedule`. Every process wakes at a due time and takes the lock. The record then
// tells it whether the time is still to run.
import { must } from '../../../base/index.ts';
import {
  formatJobRecord,
  parseScheduleRecord,
  type RunResult,
  type ScheduleRecord,
  scheduleFileName,
  stoppedRunError,
} from '../../../core/locks/index.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import { captureOptions, checkString, scheduleRules, warn } from '../../common/index.ts';
import type { Holder } from '../../locks/index.ts';
import { Activity } from '../activity.ts';
import { findSetback } from '../attempt.ts';
import { RunRecord } from '../run-record.ts';
import { checkJobArguments, Runner } from '../runner.ts';
import type { JobDeps, NextTime } from '../types.ts';
import { closeTime, decide, type OpenRecord, type Situation, type Step } from './decide.ts';
import { catchUpModes } from './due.ts';
import { serveTrigger } from './manual-run.ts';
import { Presence } from './presence.ts';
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
  readonly activity: Activity;
  readonly file: RunRecord;
  readonly presence: Presence;
  readonly task: (run: ScheduledRun) => unknown;
  /** By `Activity.steadyMs`. */
  readonly startedAtMs: number;
  /** The time of this process's previous turn. */
  turnMs: number | null;
};

/** When to take the lock again: once `waitMs` have passed, and the local clock shows `atMs`. */
type Wake = { readonly waitMs: number; readonly atMs: number };

/** When the process asked for the lock. The node's stamp on its entry is outdated once a test skips more time. */
type Queued = { readonly atMs: number; readonly skippedMs: number };

const atOnce: Wake = { waitMs: 0, atMs: 0 };

export async function schedule(
  deps: JobDeps,
  [path, expression, task, given]: readonly [string, string, Schedule['task'], ScheduleOptions],
): Promise<void> {
  const { calendar, clock } = deps;
  const calledAtMs = clock.now();
  const options = captureOptions(given, scheduleRules);
  const { catchUp = 'latest', timeZone = 'UTC' } = options;
  checkString(expression, 'cron expression');
  checkJobArguments(path, task, options);
  checkString(timeZone, 'timeZone');
  if (!catchUpModes.includes(catchUp))
    throw new TypeError(`"catchUp" must be "latest", "all" or "none", not ${String(catchUp)}`);
  const next = calendar.parse(expression, timeZone);
  const runner = new Runner(deps, 'schedule', path, options);
  const file = new RunRecord(runner, scheduleFileName);
  const times = { catchUp, expression, next, timeZone };
  const presence = new Presence(runner);
  const activity = new Activity(runner);
  const startedAtMs = activity.steadyMs() - (clock.now() - calledAtMs);
  const job = { ...times, activity, file, presence, runner, startedAtMs, task, turnMs: null };

  try {
    await file.runJob(async () => {
      const queued = { atMs: clock.now(), skippedMs: activity.skippedMs };
      await sleep(job, await file.withLock((holder) => takeTurn(job, holder, queued)));
      return null;
    });
  } finally {
    activity.end();
    await presence.leave();
  }
}

/** Returns early for a manual run. */
async function sleep({ activity, presence, runner }: Schedule, wake: Wake): Promise<void> {
  const { deps, stopped } = runner;
  const { requested } = presence;
  const earliestMs = activity.steadyMs() + Math.min(wake.waitMs, clockCheckMs);
  while (!stopped.aborted && !requested.aborted) {
    const nowMs = deps.calendar.nowMs();
    const leftMs = Math.max(earliestMs - activity.steadyMs(), wake.atMs - nowMs);
    if (leftMs <= 0) return;
    const rest = { untilMs: nowMs + leftMs };
    await activity.rest(Math.min(leftMs, clockCheckMs), rest, stopped, requested);
  }
}

/** Makes at most one attempt. */
async function takeTurn(job: Schedule, holder: Holder, queued: Queued): Promise<Wake> {
  const { file, next, runner } = job;
  const { calendar, client, clock } = runner.deps;
  // Reading the record may write it, which must not outlast the lock if the other read fails.
  const reading = file.read(holder);
  const [text, entry] = await Promise.all([
    reading,
    client.read(holder.entry.path, { signal: runner.stopped }),
  ]).finally(() => reading);
  const localMs = calendar.nowMs();
  const stampMs = queued.skippedMs === job.activity.skippedMs && entry.file?.by?.time;
  const nodeMs = stampMs ? stampMs + clock.now() - queued.atMs : localMs;
  const nowMs = Math.floor(Math.min(localMs, nodeMs + nodeSlackMs));
  const startMs = Math.floor(nowMs - (job.activity.steadyMs() - job.startedAtMs));
  const record = loadRecord(job, text, { localMs, nodeMs, nowMs, startMs });
  job.turnMs = nowMs;

  const step = decide(record, { ...job, former: parseFormer(job, record), nowMs, startMs });
  // With `none`, a due time would be missed behind a manual run.
  const mayYield = job.catchUp !== 'none' || step.kind !== 'run' || step.delayMs > 0;
  const unmoved = step.kind === 'sleep' ? step.record : record;
  if (mayYield && (await serveTrigger(job, holder, () => runManually(job, holder, unmoved, nowMs))))
    return atOnce;
  if (step.kind === 'sleep') {
    const updated = formatJobRecord(step.record);
    if (updated !== text) await file.write(holder, updated);
    const atMs = step.record.nextMs ?? Number.POSITIVE_INFINITY;
    // A record in the future may be deleted meanwhile.
    return { waitMs: atMs - nowMs, atMs: Math.min(atMs, next(localMs) ?? atMs) };
  }
  if (step.kind === 'giveUp') {
    await giveUp(job, holder, step.record, nowMs);
    return atOnce;
  }
  if (step.delayMs > 0 && !(await awaitDelay(job, holder, step))) return atOnce;
  if (step.kind === 'run' && !runner.stopped.aborted && !holder.entry.isLost)
    await run(job, holder, step.record, nowMs + step.delayMs);
  return atOnce;
}

/**
 * Waits under the lock, so that the delay holds for all processes together. Returns false if a test has moved the
 * time to a later due time.
 */
async function awaitDelay(
  { activity, runner }: Schedule,
  { entry }: Holder,
  step: Extract<Step, { readonly delayMs: number }>,
): Promise<boolean> {
  const { calendar } = runner.deps;
  const endMs = calendar.nowMs() + step.delayMs;
  const times =
    step.kind === 'wait' ? { untilMs: endMs } : { untilMs: step.untilMs, retryAtMs: endMs };
  const rest = { ...times, speaksForAll: true };
  const isMoved = await activity.rest(step.delayMs, rest, runner.stopped, entry.lost);
  return !isMoved || calendar.nowMs() < rest.untilMs;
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
  job: Schedule,
  holder: Holder,
  record: OpenRecord,
  nowMs: number,
): Promise<void> {
  const { attempts, openMs: dueMs } = record;
  const started = { ...record, attempts: attempts + 1, nextMs: job.next(dueMs) };
  await attempt(job, holder, {
    started,
    dueMs,
    nowMs,
    toEnded: (result) => ({
      ...(result.error === null ? closeTime(started) : started),
      last: { ...result, dueMs, attempt: started.attempts },
    }),
  });
}

/** Leaves the times of the schedule as they are. */
const runManually = (
  job: Schedule,
  holder: Holder,
  started: ScheduleRecord,
  nowMs: number,
): Promise<RunResult> =>
  attempt(job, holder, { started, dueMs: null, nowMs, toEnded: () => started });

type AttemptPlan = {
  readonly started: ScheduleRecord;
  /** `null` for a manual run. */
  readonly dueMs: number | null;
  readonly nowMs: number;
  readonly toEnded: (result: RunResult) => ScheduleRecord;
};

async function attempt(
  { file, runner, task }: Schedule,
  holder: Holder,
  { dueMs, nowMs, started, toEnded }: AttemptPlan,
): Promise<RunResult> {
  const { calendar, processName: worker } = runner.deps;
  const startedMs = Math.floor(calendar.nowMs());
  const hungMs = Math.max(hungMsMin, (started.nextMs ?? Number.POSITIVE_INFINITY) - nowMs);
  const reportHang = (): void => {
    const subject = dueMs === null ? 'A manual run' : `The run for ${formatTimestamp(dueMs)}`;
    const text = `${subject} has lasted ${Math.round(hungMs / 1000)} s, and later times wait for it; if it hangs, kill this process, and limit its runs with "runTimeoutMs"`;
    runner.report({ error: new Error(text) });
  };
  let ended: RunResult | undefined;
  const outcome = await file.attempt(holder, {
    started: { ...started, running: { worker, sinceMs: startedMs, token: holder.entry.token } },
    toEnded: (result) => {
      ended = result;
      const timed = { ...result, startedMs, ...(dueMs !== null && { dueMs }) };
      const record = { ...toEnded(result), running: undefined };
      if (result.error === stoppedRunError) return record;
      return { ...record, [result.error === null ? 'lastSuccess' : 'lastFailure']: timed };
    },
    work: (given, call) => {
      call.after(hungMs, reportHang);
      // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
      const due = new Date(dueMs ?? nowMs);
      return task(Object.assign(given, { due, isManual: dueMs === null }));
    },
  });
  const setback = findSetback(outcome);
  if (setback !== null) runner.report(setback);
  return must(ended, 'an attempt that has returned has a result');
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
  await file.write(
    holder,
    formatJobRecord({ ...closeTime(record), running: undefined, last, givenUp: last }),
  );
  const count = attempts === 1 ? '1 attempt' : `${attempts} attempts`;
  const text = `The run for ${formatTimestamp(dueMs)} is given up after ${count}, because a later time is due; with "catchUp: 'all'", later times would wait for it`;
  runner.report({ error: new Error(text) });
}
