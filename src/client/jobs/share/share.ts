// Implements `Namespace.share`: keeps one worker in the job, and runs the shards that the plan gives it.

import { getErrorCode } from '../../../base/index.ts';
import { forwardAbort, waitForAbort } from '../../../io/async/index.ts';
import { WatchRefusedError } from '../../data/index.ts';
import type { QueueEntry } from '../../locks/index.ts';
import { isTemporary } from '../../transport/index.ts';
import { Runner, type Setback } from '../runner.ts';
import type { JobDeps } from '../types.ts';
import { checkShareArguments } from './arguments.ts';
import { Fleet } from './fleet.ts';
import { adoptLayout } from './layout.ts';
import { Membership } from './membership.ts';
import { Orphans } from './orphans.ts';
import { Refusals } from './refusals.ts';
import { runShard } from './run-shard.ts';
import type { Job } from './types.ts';

export async function share(
  deps: JobDeps,
  args: Parameters<typeof checkShareArguments>,
): Promise<void> {
  const { client, prng, processName } = deps;
  const [path, , task] = args;
  const { count, each, options } = checkShareArguments(...args);
  const { onRetry } = options;
  const toShardId = (name: string): number | string => (each === null ? Number(name) : name);
  const runner = new Runner(deps, 'share', path, {
    ...options,
    onRetry:
      onRetry && ((error, shard) => onRetry(error, shard === undefined ? null : toShardId(shard))),
  });
  const worker = {
    name: options.name ?? `${processName} ${prng.below(2 ** 30).toString(36)}`,
    count,
    ...(each !== null && { each: client.toAbsolute(each) }),
    restartMs: options.restartMs ?? 0,
    isLeaving: false,
    refused: [],
    readsAdditions: true,
  };
  const job = { ...deps, each, options, path, runner, task, worker };

  /** It ends only after the next join, so that the other workers never see this one absent. */
  let previous: Membership | null = null;
  async function joinAndWork(): Promise<Setback | null> {
    const member = new Membership(job);
    try {
      const entry = await member.join();
      void previous?.close();
      previous = member;
      const checkpointsDirectory = await adoptLayout(job, member, entry);
      const isRejoining = runner.hasEffect;
      runner.hasEffect = true;
      await work(job, member, { entry, checkpointsDirectory, isRejoining });
      return null;
    } catch (thrown) {
      const isInterrupted = member.signal.aborted && getErrorCode(thrown) === 'ERR_CANCELLED';
      const error: unknown = isInterrupted ? member.signal.reason : thrown;
      if (member !== previous) await member.close();
      if (!(error instanceof WatchRefusedError)) throw error;
      void previous?.close();
      return { error };
    }
  }
  await runner.run(() => runner.repeat(joinAndWork).finally(() => previous?.close()));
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
  const { client, clock, each, runner, worker } = job;
  const { stopped } = runner;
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
    runner.watchForStall(signal, () => !stopped.aborted && isTemporary(signal.reason)),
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
