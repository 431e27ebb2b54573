// Implements `Namespace.schedule`. A process reads the record without the lock, and takes the lock only if there is
// work. The record then tells it whether the time is still to run. An ordinary run takes three writes: its lock on a
// shared lease, its start, and its end with the release. All other turns queue for the lock on a lease of their own.
import { ClusterError, getErrorCode } from '../../../base/index.ts';
import { scheduleFileName } from '../../../core/locks/index.ts';
import { forwardAbort, pause } from '../../../io/async/index.ts';
import { captureOptions, checkString, scheduleRules } from '../../common/index.ts';
import type { Lease } from '../../data/index.ts';
import {
  acquireLock,
  hasOwner,
  isDeletion,
  QueueEntry,
  type QueueFile,
  waitForEvent,
} from '../../locks/index.ts';
import { Activity } from '../activity.ts';
import { RunRecord } from '../run-record.ts';
import { checkJobArguments, Runner } from '../runner.ts';
import type { JobDeps } from '../types.ts';
import { catchUpModes } from './due.ts';
import { glance, peek } from './glance.ts';
import { toStandByMs } from './order.ts';
import { Presence } from './presence.ts';
import {
  atOnce,
  clockCheckMs,
  findWake,
  preview,
  type Queued,
  type Schedule,
  takeTurn,
  type Wake,
} from './turn.ts';
import type { ScheduleOptions } from './types.ts';

/** After a failed attempt, the other processes get this long to queue first. */
const yieldMs = 250;
/** In a burst, even an empty run outlasts a lock's usual delay, and its watch would cost two more requests. */
const ownWatchDelayMs = 1000;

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
  const presence = new Presence(runner, `${expression} ${timeZone}`);
  const activity = new Activity(runner);
  const startedAtMs = activity.steadyMs() - (clock.now() - calledAtMs);
  const { lockLeases } = deps.processLeases;
  const sharedLease = lockLeases.join(runner.lengthMs);
  const lockClient = { ...deps.client, ownWatchDelayMs };
  const parts = { activity, file, lockClient, presence, runner, sharedLease, startedAtMs, task };
  const job = { ...times, ...parts, previous: null, turnMs: null };

  try {
    await file.runJob(async () => {
      const needsCheck = await needsCheckingTurn(job);
      const admitNext = await deps.processLeases.admitTurn(runner.stopped);
      await sleep(job, await look(job, needsCheck, admitNext).finally(admitNext));
      return null;
    });
  } finally {
    activity.end();
    lockLeases.leave(sharedLease);
    await presence.leave();
  }
}

/**
 * A turn under the lock checks the permissions and the clocks. A client takes one for its first schedule. For the
 * others the announcement shows the permission, or a fleet would take each lock in each process when it starts.
 */
const needsCheckingTurn = async ({ presence, turnMs }: Schedule): Promise<boolean> =>
  turnMs === null && (presence.isFirst || !(await presence.awaitFirstAttempt()));

/** Returns early for a manual run. */
async function sleep(job: Schedule, wake: Wake): Promise<void> {
  const { activity, presence, runner } = job;
  const { deps, stopped } = runner;
  const { requested } = presence;
  if (job.previous === 'failed' && presence.position.count > 1)
    await pause(deps.clock, yieldMs, stopped);
  if (wake === atOnce) return;
  job.previous = null;
  const earliestMs = activity.steadyMs() + Math.min(wake.waitMs, clockCheckMs);
  while (!stopped.aborted && !requested.aborted) {
    const nowMs = deps.calendar.nowMs();
    const leftMs = Math.max(earliestMs - activity.steadyMs(), wake.atMs - nowMs);
    if (leftMs <= 0) return standBy(job, findStandByMs(job, wake.atMs));
    const rest = { untilMs: nowMs + leftMs };
    await activity.rest(Math.min(leftMs, clockCheckMs), rest, stopped, requested);
  }
}

function findStandByMs({ activity, next, presence, runner }: Schedule, dueMs: number): number {
  const { position } = presence;
  // A test that moves the time expects each run at its due time.
  if (position.count === 1 || activity.skippedMs > 0) return 0;
  const time = { path: runner.shownPath, dueMs, nextMs: next(dueMs) };
  return toStandByMs(position, time, runner.deps.prng);
}

async function standBy(job: Schedule, ms: number): Promise<void> {
  if (ms === 0) return;
  const { activity, presence, runner } = job;
  job.previous = 'stoodBy';
  const rest = { untilMs: runner.deps.calendar.nowMs() };
  await activity.rest(ms, rest, runner.stopped, presence.requested, presence.peersChanged);
}

/** An outdated copy can only show a time as not done, which the read under the lock corrects. */
const preferLocal = <T>(read: (local: boolean) => Promise<T>): Promise<T> =>
  read(true).catch(() => read(false));

/** Does what the record calls for. It calls `admitNext` before it waits for a function or another process. */
async function look(job: Schedule, needsCheck: boolean, admitNext: () => void): Promise<Wake> {
  const { file, presence, runner } = job;
  if (needsCheck || file.hasUnrecordedRun || presence.requested.aborted)
    return queueForTurn(job, admitNext);
  const text = await preferLocal((local) => peek(runner, file, local));
  const plan = text ? preview(job, text) : null;
  if (plan === null) return queueForTurn(job, admitNext);
  const { record, step } = plan;
  if (step.kind === 'sleep') return findWake(job, text, plan) ?? queueForTurn(job, admitNext);
  const isFirstAttempt = step.kind === 'run' && record.openMs === null;
  // The first process at a due time usually finds the lock free, so it takes it without a glance. `tryTurn` checks.
  const mayBeLocked = !isFirstAttempt || record.running !== undefined || job.previous !== null;
  if (mayBeLocked) {
    const seen = await preferLocal((local) => glance(runner, file, local));
    if (seen === null) return queueForTurn(job, admitNext);
    if (seen.text !== text) return atOnce;
    const { head, revision } = seen;
    if (head !== null) {
      // A failed or interrupted time is queued for, so that its attempts go through all processes.
      const isInProgress = isFirstAttempt || record.running?.token === head.created;
      if (!isInProgress || !hasOwner(head)) return queueForTurn(job, admitNext);
      admitNext();
      await awaitRelease(job, head, revision);
      return atOnce;
    }
  }
  if (!isFirstAttempt) return queueForTurn(job, admitNext);
  const standByMs = job.previous === null ? findStandByMs(job, step.record.openMs) : 0;
  if (standByMs > 0) {
    admitNext();
    await standBy(job, standByMs);
    return atOnce;
  }
  // A stall has raised the length.
  if (runner.lengthMs !== job.sharedLease.lengthMs) return queueForTurn(job, admitNext);
  const wake = await job.sharedLease.use((...shared) => tryTurn(job, admitNext, ...shared));
  return wake ?? queueForTurn(job, admitNext);
}

/** Returns early for a manual run, which must queue. */
async function awaitRelease(job: Schedule, head: QueueFile, revision: number): Promise<void> {
  const { presence, runner } = job;
  const ended = new AbortController();
  for (const cause of [runner.stopped, presence.requested]) forwardAbort(ended, cause);
  job.previous = null;
  const options = { from: revision + 1, signal: ended.signal };
  await waitForEvent(runner.deps.client, head.path, options, isDeletion).finally(() =>
    ended.abort(null),
  );
}

const toQueued = ({ activity, runner }: Schedule): Queued => ({
  atMs: runner.deps.clock.now(),
  skippedMs: activity.skippedMs,
});

async function queueForTurn(job: Schedule, admitNext: () => void): Promise<Wake> {
  const { file, runner } = job;
  const { client, processName: body } = runner.deps;
  const { lengthMs, path, stopped: signal } = runner;
  const queued = toQueued(job);
  const lock = await acquireLock(client, path, { body, lengthMs, signal, onBlocked: admitNext });
  return runner.hold(lock, async (holder) => {
    // Recording an earlier run may wait for room.
    if (file.hasUnrecordedRun) admitNext();
    // Reading the record may write it, which must not outlast the lock if the other read fails.
    const reading = file.read(holder);
    const [text, entry] = await Promise.all([reading, client.read(lock.path, { signal })]).finally(
      () => reading,
    );
    admitNext();
    const stampMs = entry.file?.by?.time;
    return takeTurn(job, { holder, queued, text, stampMs, isOnSharedLease: false });
  });
}

/** Takes a turn if the lock is free. Returns `null` if the caller must queue instead. */
async function tryTurn(
  job: Schedule,
  admitNext: () => void,
  lease: Lease,
  retire: () => void,
): Promise<Wake | null> {
  const { file, runner } = job;
  const { processName: body } = runner.deps;
  const queued = toQueued(job);
  let entry: QueueEntry;
  try {
    entry = await QueueEntry.join(job.lockClient, runner.path, { body, lease }, runner.stopped);
  } catch (error) {
    const isRevoked = getErrorCode(error) === 'ERR_NO_LEASE';
    if (isRevoked || (error instanceof ClusterError && error.effect === 'unknown')) retire();
    if (isRevoked) return null;
    throw error;
  }
  let releasing: Promise<void> | undefined;
  const release = (): Promise<void> => (releasing ??= entry.release().catch(retire));
  try {
    const seen = await glance(runner, file);
    if (seen === null) return null;
    admitNext();
    // L4: the linearizable read shows the entry first, while its lease is guaranteed.
    if (seen.head?.created !== entry.token || entry.isLost) {
      job.previous = 'stoodBy';
      return atOnce;
    }
    const read = { queued, text: seen.text, stampMs: seen.head.by?.time, isOnSharedLease: true };
    return await runner.hold(entry, (holder) => takeTurn(job, { ...read, holder }), release);
  } finally {
    await release();
  }
}
