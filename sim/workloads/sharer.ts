import { ClusterError, errorMessage } from '../../src/base/index.ts';
import type { Client, Shard } from '../../src/client/index.ts';
import type { ShardRun } from '../history.ts';
import { lockLeaseMs, shardCount, sharedJob } from './locks.ts';
import type { Workload } from './workload.ts';

/**
 * Works on a shared job. The worker restarts or closes now and then, is cut off or stalls, and some
 * tasks throw, return, hang or ignore their signal. After the faults, the job must settle.
 */
export async function runSharer(workload: Workload, createClient: () => Client): Promise<void> {
  const { cluster, prng, process, requester } = workload;
  const { history } = requester;
  // Two workers may draw the same name.
  const name = prng.below(2) === 0 ? `w${prng.below(5)}` : requester.name;
  const options = {
    name,
    lengthMs: lockLeaseMs(prng.below(200)),
    ...(prng.below(2) === 0 && { restartMs: 300 }),
    ...(prng.below(2) === 0 && { stopTimeoutMs: 400, progressTimeoutMs: 700 }),
    onRetry: (error: unknown, shard: number | null): void => {
      const run = history.shardRuns.findLast(
        (one) => one.shard === shard && one.process === process,
      );
      if (run && errorMessage(error).endsWith('so it is fenced')) run.endedAtMs ??= history.nowMs;
    },
  };
  history.sharerNames.set(process, name);
  let client = createClient();
  while (!history.hasJobSettled) {
    const stop = new AbortController();
    const task = (shard: Shard): Promise<void> => runTask(workload, shard);
    const sharing = client
      .share(sharedJob, shardCount, task, { ...options, signal: stop.signal })
      .catch((error: unknown) => {
        // The call may end only if a full cluster refuses the first join, or a task fails while it stops.
        const isRefused =
          error instanceof ClusterError &&
          ['ERR_QUOTA_EXCEEDED', 'ERR_DISK_FULL'].includes(error.code) &&
          error.effect === 'none';
        if (!isRefused && !stop.signal.aborted) cluster.onViolation(error);
        stop.abort();
      });
    let event = -1;
    while (!history.hasJobSettled && !stop.signal.aborted && event !== 0 && event !== 1) {
      await process.sleep(50);
      event = cluster.haveFaultsStopped ? -1 : prng.below(60);
      if (event === 2) cluster.net.isolateProcess(process, prng.below(2 * options.lengthMs));
      if (cluster.haveFaultsStopped) history.hasJobSettled ||= isSettled(workload);
    }
    const closing = event === 1 ? client.close() : null;
    stop.abort();
    await Promise.all([sharing, closing]);
    if (closing !== null) client = createClient();
  }
}

/** Returns true if every shard has a task, and the running workers' names have equal shares. */
function isSettled({ requester: { history } }: Workload): boolean {
  const running = history.shardRuns.filter(
    ({ endedAtMs, process, signal }) =>
      endedAtMs === null && !signal.aborted && process.state === 'runs',
  );
  const names = [...history.sharerNames]
    .filter(([{ state }]) => state !== 'ended')
    .map(([, name]) => name);
  const shares = names.map(
    (name) => running.filter(({ process }) => history.sharerNames.get(process) === name).length,
  );
  const shards = new Set(running.map(({ shard }) => shard));
  return shards.size === shardCount && Math.max(...shares) - Math.min(...shares) <= 1;
}

async function runTask(
  { cluster, prng, process, requester }: Workload,
  shard: Shard,
): Promise<void> {
  const { history } = requester;
  const { id, signal, token } = shard;
  const checkpoint = shard.checkpoint?.text() ?? null;
  const run: ShardRun = {
    ...{ checkpoint, process, shard: id, signal, token },
    ...{ endedAtMs: null, saves: [], startedAtMs: history.nowMs },
  };
  history.shardRuns.push(run);
  let count = 0;
  const save = async (): Promise<void> => {
    const body = `${token} ${count++}`;
    run.saves.push({ body, revision: await shard.save(body) });
  };
  try {
    while (!signal.aborted) {
      const event = cluster.haveFaultsStopped ? -1 : prng.below(80);
      if (event === 0) return;
      if (event === 1) throw new Error('the task failed');
      if (event === 2) await process.sleep(prng.below(2500));
      if (event === 3 && prng.below(2) === 0) {
        process.pause();
        cluster.world.after(prng.below(2500), () => process.resume(prng));
      }
      await save();
      await process.sleep(prng.below(200));
    }
    await save();
  } finally {
    run.endedAtMs ??= history.nowMs;
  }
}
