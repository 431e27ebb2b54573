// Implements `Namespace.share`: keeps one worker in the job, and runs the shards that the plan gives it.
import { errorMessage, getErrorCode, rethrowAsPartial } from '../../../base/index.ts';
import { forwardAbort, pause, waitForAbort } from '../../../io/async/index.ts';
import { warnEachTime } from '../../common/index.ts';
import { WatchRefusedError } from '../../data/index.ts';
import type { LockHolders, QueueEntry } from '../../locks/index.ts';
import { isCausedByClose } from '../../locks/index.ts';
import type { Requests } from '../../transport/index.ts';
import { isTemporary } from '../../transport/index.ts';
import { isSurvivable, retryDelayMs } from '../job-errors.ts';
import type { Calendar } from '../schedule/due.ts';
import { measureLastStall } from '../stall.ts';
import { checkShareArguments } from './arguments.ts';
import { Fleet } from './fleet.ts';
import { adoptLayout } from './layout.ts';
import { Membership } from './membership.ts';
import { Orphans } from './orphans.ts';
import { Refusals } from './refusals.ts';
import { runShard } from './run-shard.ts';
import type { Job } from './types.ts';

export async function share(
  components: {
    readonly calendar: Calendar;
    readonly drainController: AbortController;
    readonly holders: LockHolders;
    readonly processName: string;
    readonly requests: Requests;
  },
  client: Job['client'],
  args: Parameters<typeof checkShareArguments>,
): Promise<void> {
  const { calendar, drainController, holders, requests } = components;
  const { clock, connections, prng } = requests.deps;
  const [path, , task] = args;
  const { count, each, options } = checkShareArguments(...args);
  const name = options.name ?? `${components.processName} ${prng.below(2 ** 30).toString(36)}`;
  const stop = new AbortController();
  const failures: unknown[] = [];
  const fail = (error: unknown): void => {
    if (!(connections.isClosed && isCausedByClose(error))) failures.push(error);
    stop.abort();
  };
  const report = (error: unknown, shard: string | null): void => {
    try {
      if (options.onRetry !== undefined)
        options.onRetry(error, shard !== null && each === null ? Number(shard) : shard);
      else if (!isTemporary(error))
        warnEachTime(
          `${shard === null ? 'The job' : `Shard ${shard} of`} "${path}": ${errorMessage(error)}`,
        );
    } catch (thrown) {
      fail(thrown);
    }
  };
  const division = { count, ...(each !== null && { each: client.toAbsolute(each) }) };
  const worker = {
    name,
    ...division,
    restartMs: options.restartMs ?? 0,
    isLeaving: false,
    refused: [],
  };
  const deps = { client, clock, holders, prng, wallMs: calendar.nowMs };
  const job = { ...deps, each, fail, options, path, report, stopped: stop.signal, task, worker };
  if (options.signal) forwardAbort(stop, options.signal);
  forwardAbort(stop, drainController.signal);

  /** It ends only after the next join, so that the other workers never see this one absent. */
  let previous: Membership | null = null;
  let hasWorked = false;
  for (let attempt = 0; !stop.signal.aborted; attempt++) {
    const member = new Membership(job);
    try {
      const entry = await member.join();
      void previous?.close();
      previous = member;
      const checkpointsDirectory = await adoptLayout(job, member, entry);
      const isRejoining = hasWorked;
      [attempt, hasWorked] = [0, true];
      await work(job, member, { entry, checkpointsDirectory, isRejoining });
    } catch (thrown) {
      const isInterrupted = member.signal.aborted && getErrorCode(thrown) === 'ERR_CANCELLED';
      const error: unknown = isInterrupted ? member.signal.reason : thrown;
      if (member !== previous) await member.close();
      if (stop.signal.aborted || getErrorCode(error) === 'ERR_STOPPED') break;
      const isRefused = error instanceof WatchRefusedError;
      if (isRefused) void previous?.close();
      if (isRefused || (hasWorked ? isSurvivable(error) : isTemporary(error))) report(error, null);
      else fail(error);
      await pause(clock, retryDelayMs(attempt, error, prng), stop.signal);
    }
  }
  // Removes the listeners from the two signals.
  stop.abort();
  await previous?.close();
  if (failures.length === 0) return;
  if (hasWorked) rethrowAsPartial(failures[0]);
  throw failures[0];
}

type Place = {
  readonly entry: QueueEntry;
  readonly checkpointsDirectory: string;
  readonly isRejoining: boolean;
};

/**
 * Runs this worker's shards until it stops, and resolves when their tasks have returned.
 *
 * @throws ERR_LOCK_LOST or ERR_NO_LEASE if it must join again.
 */
async function work(job: Job, member: Membership, place: Place): Promise<void> {
  const { client, clock, each, stopped, worker } = job;
  const { checkpointsDirectory, entry, isRejoining } = place;
  const { shards, signal } = member;
  const fleet = new Fleet(job, member, entry.path, isRejoining);
  const refusals = new Refusals(job);
  const orphans = new Orphans(job, shards, checkpointsDirectory);
  const stopById = new Map<number, AbortController>();
  const runByName = new Map<string, Promise<void>>();

  function start(id: number, name: string): void {
    const stop = new AbortController();
    forwardAbort(stop, signal);
    stopById.set(id, stop);
    const checkpointPath = `${checkpointsDirectory}/${name}`;
    const run = { checkpointPath, id, job, member, name, refusals, signal: stop.signal };
    const running = (runByName.get(name) ?? Promise.resolve())
      .then(() => runShard(run))
      .catch(member.end)
      .then(() => void (runByName.get(name) === running && runByName.delete(name)));
    runByName.set(name, running);
  }

  let isUpdateDue = false;
  function update(): void {
    isUpdateDue = false;
    if (signal.aborted) return;
    fleet.update();
    const own = new Set(fleet.findOwnShards());
    for (const [id, stop] of stopById) if (!own.has(id) && stopById.delete(id)) stop.abort();
    for (const id of own) if (!stopById.has(id)) start(id, shards.nameOf(id) as string);
  }
  member.onChange = (names) => {
    if (signal.aborted) return;
    if (each !== null) orphans.onChange(names);
    // A burst of changes shares one update.
    if (!isUpdateDue) clock.soon(update);
    isUpdateDue = true;
  };
  member.onChange([]);

  const duties = [
    fleet.keepPlanning(signal),
    refusals.keepTrying(fleet, signal),
    refusals.keepPublishing(entry, signal),
    watchForStall(job, signal),
    ...(each === null ? [] : [orphans.keepChecking(each, () => fleet.isOldest, signal)]),
  ].map((duty) => duty.catch(member.end));
  await waitForAbort(signal);
  // The successors queue up while the tasks stop. The entry stays, so that the count cannot change meanwhile.
  const leaving = JSON.stringify({ ...worker, isLeaving: true });
  const { guard, lease, path } = entry;
  const announcing =
    stopped.aborted && !entry.isLost && client.set(path, leaving, { guard, lease }).catch(() => 0);
  await Promise.all([...duties, announcing, ...runByName.values()]);
  signal.throwIfAborted();
}

/** Reports a stall of the process that has cost the worker its lease. */
async function watchForStall(job: Job, signal: AbortSignal): Promise<void> {
  const { clock, options, stopped } = job;
  const { lengthMs } = options;
  const longestMs = await measureLastStall(clock, lengthMs, signal);
  if (stopped.aborted || longestMs === 0 || !isTemporary(signal.reason)) return;
  const text = `The process stalled for up to ${longestMs} ms, so its lease of ${lengthMs} ms ended, and the work since each shard's last save is repeated; keep tasks from blocking the event loop, or raise "lengthMs"`;
  job.report(new Error(text, { cause: signal.reason }), null);
}
