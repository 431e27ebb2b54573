// Implements `Namespace.share`: keeps one worker in the job, and runs the shards that the plan gives it.
import {
  ClusterError,
  errorMessage,
  getErrorCode,
  limits,
  rethrowAsPartial,
} from '../../base/index.ts';
import { parseShareWorker } from '../../core/locks/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { ClientComponents } from '../components.ts';
import type { Lease } from '../leases/lease.ts';
import { isCausedByClose } from '../locks/election.ts';
import { QueueEntry } from '../locks/queue.ts';
import { isQueueEntry } from '../locks/queue-search.ts';
import { isTemporary } from '../transport/reply-errors.ts';
import { warnEachTime } from '../warnings.ts';
import { checkShareArguments } from './arguments.ts';
import { checkJoinable, Fleet, toWorkersDirectory } from './fleet.ts';
import { isSurvivable, retryDelayMs } from './retries.ts';
import { runShard } from './run-shard.ts';
import type { Job, ShardTask, ShareOptions } from './types.ts';

/** Leaves room for the entries of earlier runs whose deletion is still being retried. */
const shardsPerLease = limits.leaseFilesMax / 2;

type Membership = { readonly entry: QueueEntry; readonly leases: readonly Lease[] };

export async function share(
  components: ClientComponents,
  client: Job['client'],
  [path, count, task, given]: readonly [string, number, ShardTask, ShareOptions],
): Promise<void> {
  const { drainController, holders, requests } = components;
  const { clock, connections, prng } = requests.deps;
  const options = checkShareArguments(path, count, task, given);
  const name = options.name ?? `${components.processName} ${prng.below(2 ** 30).toString(36)}`;
  const stop = new AbortController();
  const failures: unknown[] = [];
  const fail = (error: unknown): void => {
    if (!(connections.isClosed && isCausedByClose(error))) failures.push(error);
    stop.abort();
  };
  const report = (error: unknown, shard: number | null): void => {
    try {
      if (options.onRetry !== undefined) options.onRetry(error, shard);
      else if (!isTemporary(error))
        warnEachTime(
          `${shard === null ? 'The job' : `Shard ${shard} of`} "${path}": ${errorMessage(error)}`,
        );
    } catch (thrown) {
      fail(thrown);
    }
  };
  const worker = { name, count, restartMs: options.restartMs ?? 0, isLeaving: false };
  const deps = { client, clock, holders, prng };
  const job = { ...deps, fail, options, path, report, stopped: stop.signal, task, worker };
  if (options.signal) forwardAbort(stop, options.signal);
  forwardAbort(stop, drainController.signal);

  let membership: Membership | null = null;
  for (let attempt = 0; !stop.signal.aborted; attempt++) {
    try {
      const previous: Membership | null = membership;
      membership = await join(job);
      // Only now, so that the other workers never see this one absent.
      void revoke(previous?.leases);
      attempt = 0;
      await work(job, membership, previous !== null);
    } catch (error) {
      if (stop.signal.aborted || getErrorCode(error) === 'ERR_STOPPED') break;
      if (membership === null ? isTemporary(error) : isSurvivable(error)) report(error, null);
      else fail(error);
      await pause(clock, retryDelayMs(attempt, error, prng), stop.signal);
    }
  }
  // Removes the listeners from the two signals.
  stop.abort();
  await revoke(membership?.leases);
  if (failures.length === 0) return;
  if (membership !== null) rethrowAsPartial(failures[0]);
  throw failures[0];
}

/** A failed revocation is retried in the background. */
const revoke = (leases: readonly Lease[] = []): Promise<unknown> =>
  Promise.all(leases.map((lease) => lease.release().catch(() => undefined)));

async function join(job: Job): Promise<Membership> {
  const { client, options, stopped: signal, worker } = job;
  const directory = toWorkersDirectory(job);
  // Checking first keeps a misconfigured worker from making others fail. `Fleet` decides a race.
  const files = await client.walk(`${directory}/*`, { signal }).toArray();
  const running = files.filter(isQueueEntry).flatMap((file) => parseShareWorker(file.text()) ?? []);
  checkJoinable(job, running);
  const leases: Lease[] = [];
  try {
    while (leases.length * shardsPerLease < worker.count)
      leases.push(await client.grant(options.lengthMs, { signal }));
    const place = { body: JSON.stringify(worker), lease: leases[0] as Lease };
    return { entry: await QueueEntry.join(client, directory, place, signal), leases };
  } catch (error) {
    void revoke(leases);
    throw error;
  }
}

/**
 * Runs this worker's shards until it stops, and resolves when their tasks have returned.
 *
 * @throws ERR_LOCK_LOST or ERR_NO_LEASE if it must join again.
 */
async function work(job: Job, { entry, leases }: Membership, isRejoining: boolean): Promise<void> {
  const { client, stopped, worker } = job;
  const end = new AbortController();
  const { signal } = end;
  for (const cause of [stopped, entry.lost, ...leases.map(({ lost }) => lost)])
    forwardAbort(end, cause);
  const fleet = new Fleet(job, entry.path, isRejoining);
  const stopByShard = new Map<number, AbortController>();
  const runByShard = new Map<number, Promise<void>>();
  const onError = (error: unknown): void => end.abort(error);

  function start(id: number): void {
    const stop = new AbortController();
    forwardAbort(stop, signal);
    stopByShard.set(id, stop);
    const lease = leases[Math.floor(id / shardsPerLease)] as Lease;
    const run = { id, job, lease, onStalled: () => fleet.moveAway(id), signal: stop.signal };
    const previous = runByShard.get(id) ?? Promise.resolve();
    runByShard.set(id, previous.then(() => runShard(run)).catch(onError));
  }

  const planning = fleet.keepPlanning(signal).catch(onError);
  try {
    for await (const files of client.follow(`${toWorkersDirectory(job)}/*`, { signal })) {
      fleet.update(files);
      const own = new Set(fleet.ownShards);
      for (const [id, stop] of stopByShard)
        if (!own.has(id) && stopByShard.delete(id)) stop.abort();
      for (const id of own) if (!stopByShard.has(id)) start(id);
    }
    onError(new ClusterError('ERR_STOPPED', 'The client is closed'));
  } catch (error) {
    onError(error);
  }
  // The successors queue up while the tasks stop. The entry stays, so that the count cannot change meanwhile.
  const leaving = JSON.stringify({ ...worker, isLeaving: true });
  const { guard, lease, path } = entry;
  const announcing =
    stopped.aborted && !entry.isLost && client.set(path, leaving, { guard, lease }).catch(() => 0);
  await Promise.all([planning, announcing, ...runByShard.values()]);
  signal.throwIfAborted();
}
