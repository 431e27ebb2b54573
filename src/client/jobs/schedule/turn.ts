// What the holder of a schedule's lock does: at most one attempt, and the writes of the record.
import { must } from '../../../base/index.ts';
import {
  formatJobRecord,
  parseScheduleRecord,
  type RunResult,
  type ScheduleRecord,
  stoppedRunError,
} from '../../../core/locks/index.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import { warn } from '../../common/index.ts';
import type { Holder, QueueClient } from '../../locks/index.ts';
import type { Activity } from '../activity.ts';
import { findSetback } from '../attempt.ts';
import type { RunRecord } from '../run-record.ts';
import type { Runner } from '../runner.ts';
import type { NextTime } from '../types.ts';
import { closeTime, decide, type OpenRecord, type Situation, type Step } from './decide.ts';
import type { SharedLease } from './lock-leases.ts';
import { serveTrigger } from './manual-run.ts';
import type { Presence } from './presence.ts';
import type { ScheduledRun } from './types.ts';

/** A node's time is cut to whole seconds, and two good clocks may differ a little. */
const nodeSlackMs = 2000;
/** A sleeping process notices a change of its clock after this long. */
export const clockCheckMs = 60_000;
/** How long after a due time a process usually has the lock. */
const wakeMsMax = 5000;
/** A shorter run is never reported as hung. */
const hungMsMin = 60_000;

export type Schedule = Pick<Situation, 'catchUp' | 'expression' | 'next' | 'timeZone'> & {
  readonly runner: Runner;
  readonly activity: Activity;
  readonly file: RunRecord;
  readonly lockClient: QueueClient;
  readonly presence: Presence;
  readonly sharedLease: SharedLease;
  readonly task: (run: ScheduledRun) => unknown;
  /** By `Activity.steadyMs`. */
  readonly startedAtMs: number;
  /** The time of this process's previous turn. */
  turnMs: number | null;
  /** `stoodBy` if it has left a due time to another process first, and `ran` or `failed` after its own attempt. */
  previous: 'stoodBy' | 'ran' | 'failed' | null;
};

/** When to take the lock again: once `waitMs` have passed, and the local clock shows `atMs`. */
export type Wake = { readonly waitMs: number; readonly atMs: number };

/** When the process asked for the lock. The node's stamp on its entry is outdated once a test skips more time. */
export type Queued = { readonly atMs: number; readonly skippedMs: number };

/** What the holder of the lock has read. */
type Turn = {
  readonly holder: Holder;
  readonly queued: Queued;
  readonly text: string | null;
  /** The node's time of the lock's entry. */
  readonly stampMs: number | undefined;
  readonly isOnSharedLease: boolean;
};

export const atOnce: Wake = { waitMs: 0, atMs: 0 };

type Preview = { readonly record: ScheduleRecord; readonly step: Step; readonly nowMs: number };

/** Decides by this machine's clock alone. Returns `null` if the record needs a change or a warning. */
export function preview(job: Schedule, text: string): Preview | null {
  const record = parseScheduleRecord(text);
  const nowMs = Math.floor(job.runner.deps.calendar.nowMs());
  const isOwn = record?.expression === job.expression && record.timeZone === job.timeZone;
  if (!isOwn || record.throughMs > nowMs + clockCheckMs) return null;
  job.turnMs = Math.max(job.turnMs ?? 0, record.throughMs);
  return { record, nowMs, step: decide(record, { ...job, former: null, nowMs, startMs: nowMs }) };
}

/** Returns `null` if there is something to run or to write. */
export function findWake(job: Schedule, text: string | null, plan: Preview | null): Wake | null {
  if (plan?.step.kind !== 'sleep' || formatJobRecord(plan.step.record) !== text) return null;
  return toWake(job, plan.step.record, plan.nowMs, plan.nowMs);
}

function toWake({ next }: Schedule, record: ScheduleRecord, nowMs: number, localMs: number): Wake {
  const atMs = record.nextMs ?? Number.POSITIVE_INFINITY;
  // A record in the future may be deleted meanwhile.
  return { waitMs: atMs - nowMs, atMs: Math.min(atMs, next(localMs) ?? atMs) };
}

/** Makes at most one attempt. */
export async function takeTurn(job: Schedule, turn: Turn): Promise<Wake> {
  const { file, runner } = job;
  const { holder, queued, text } = turn;
  const { calendar, clock } = runner.deps;
  const localMs = calendar.nowMs();
  const stampMs = queued.skippedMs === job.activity.skippedMs && turn.stampMs;
  const nodeMs = stampMs ? stampMs + clock.now() - queued.atMs : localMs;
  const nowMs = Math.floor(Math.min(localMs, nodeMs + nodeSlackMs));
  const startMs = Math.floor(nowMs - (job.activity.steadyMs() - job.startedAtMs));
  const record = loadRecord(job, text, { localMs, nodeMs, nowMs, startMs });
  job.turnMs = nowMs;
  job.previous = null;

  const step = decide(record, { ...job, former: parseFormer(job, record), nowMs, startMs });
  // With `none`, a due time would be missed behind a manual run.
  const mayYield = job.catchUp !== 'none' || step.kind !== 'run' || step.delayMs > 0;
  const unmoved = step.kind === 'sleep' ? step.record : record;
  // A request must end with its lock, so it needs a lease of its own.
  const mayServe = mayYield && !turn.isOnSharedLease;
  if (mayServe && (await serveTrigger(job, holder, () => runManually(job, holder, unmoved, nowMs))))
    return atOnce;
  if (step.kind === 'sleep') {
    const updated = formatJobRecord(step.record);
    if (updated !== text) await file.write(holder, updated);
    return toWake(job, step.record, nowMs, localMs);
  }
  if (step.kind === 'giveUp') {
    await giveUp(job, holder, step.record, nowMs);
    return atOnce;
  }
  if (step.delayMs > 0 && !(await awaitDelay(job, holder, step))) return atOnce;
  if (step.kind !== 'run' || runner.stopped.aborted || holder.entry.isLost) return atOnce;
  const done = await run(job, turn, step.record, nowMs + step.delayMs);
  job.previous = done === null ? 'failed' : 'ran';
  if (done === null && step.record.attempts === 0 && job.presence.position.count > 1)
    job.presence.alertPeers();
  return (done !== null && findWake(job, done, preview(job, done))) || atOnce;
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
  { expression, file, previous, runner, timeZone, turnMs }: Schedule,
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
  const latestRunMs = previous === 'stoodBy' ? nowMs : nowMs - wakeMsMax;
  const throughMs = turnMs === null ? startMs : Math.min(nowMs, Math.max(turnMs, latestRunMs));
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

/** Returns the stored record if the time is done. */
async function run(
  job: Schedule,
  { holder, isOnSharedLease }: Turn,
  record: OpenRecord,
  nowMs: number,
): Promise<string | null> {
  const { attempts, openMs: dueMs } = record;
  const started = { ...record, attempts: attempts + 1, nextMs: job.next(dueMs) };
  const { ended, result } = await attempt(job, holder, {
    started,
    releasesLock: isOnSharedLease,
    dueMs,
    nowMs,
    toEnded: (last) => ({
      ...(last.error === null ? closeTime(started) : started),
      last: { ...last, dueMs, attempt: started.attempts },
    }),
  });
  return result.error === null ? formatJobRecord(ended) : null;
}

/** Leaves the times of the schedule as they are. */
const runManually = (
  job: Schedule,
  holder: Holder,
  started: ScheduleRecord,
  nowMs: number,
): Promise<RunResult> =>
  attempt(job, holder, { started, dueMs: null, nowMs, toEnded: () => started }).then(
    ({ result }) => result,
  );

type AttemptPlan = {
  readonly started: ScheduleRecord;
  /** `null` for a manual run. */
  readonly dueMs: number | null;
  readonly nowMs: number;
  readonly toEnded: (result: RunResult) => ScheduleRecord;
  readonly releasesLock?: boolean;
};

type Ending = { readonly result: RunResult; readonly ended: ScheduleRecord };

async function attempt(
  { file, runner, task }: Schedule,
  holder: Holder,
  { dueMs, nowMs, releasesLock = false, started, toEnded }: AttemptPlan,
): Promise<Ending> {
  const { calendar, processName: worker } = runner.deps;
  const startedMs = Math.floor(calendar.nowMs());
  const hungMs = Math.max(hungMsMin, (started.nextMs ?? Number.POSITIVE_INFINITY) - nowMs);
  const reportHang = (): void => {
    const subject = dueMs === null ? 'A manual run' : `The run for ${formatTimestamp(dueMs)}`;
    const text = `${subject} has lasted ${Math.round(hungMs / 1000)} s, and later times wait for it; if it hangs, kill this process, and limit its runs with "runTimeoutMs"`;
    runner.report({ error: new Error(text) });
  };
  let ending: Ending | undefined;
  const outcome = await file.attempt(holder, {
    started: { ...started, running: { worker, sinceMs: startedMs, token: holder.entry.token } },
    releasesLock,
    toEnded: (result) => {
      const timed = { ...result, startedMs, ...(dueMs !== null && { dueMs }) };
      const record = { ...toEnded(result), running: undefined };
      const key = result.error === null ? 'lastSuccess' : 'lastFailure';
      const ended = result.error === stoppedRunError ? record : { ...record, [key]: timed };
      ending = { result, ended };
      return ended;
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
  return must(ending, 'an attempt that has returned has a result');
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
