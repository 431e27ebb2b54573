import { ClusterError, errorMessage } from '../../src/base/index.ts';
import {
  type CheckpointConverter,
  type Client,
  del,
  type NamedShard,
  put,
  when,
} from '../../src/client/index.ts';
import type { ShardRun } from '../history.ts';
import {
  convertCheckpoint,
  lockLeaseMs,
  namedFilesDirectory,
  namedJob,
  recountedCounts,
  recountedJob,
  shardCount,
} from './locks.ts';
import type { Workload } from './workload.ts';

const fileNames = ['p', 'q', 'r'];
const [oldCount, newCount] = recountedCounts;

const convert: CheckpointConverter = (old) =>
  Array.from({ length: newCount }, (_, id) => [
    id,
    convertCheckpoint(old.get(String(id % oldCount))?.text()),
  ]);

/**
 * Works on a shared job. The worker restarts or closes now and then, is cut off or stalls, and some
 * tasks throw, return, hang or ignore their signal. After the faults, the job must settle.
 */
export async function runSharer(
  workload: Workload,
  createClient: () => Client,
  job: string,
): Promise<void> {
  const { cluster, prng, process, requester } = workload;
  const { history } = requester;
  // Two workers may draw the same name.
  const name = prng.below(2) === 0 ? `w${prng.below(5)}` : requester.name;
  const options = {
    name,
    lengthMs: lockLeaseMs(prng.below(200)),
    ...(prng.below(2) === 0 && { restartMs: 300 }),
    ...(prng.below(2) === 0 && { stopTimeoutMs: 400, progressTimeoutMs: 700 }),
    onRetry: (error: unknown, shard: number | string | null): void => {
      const run = history.shardRuns.findLast(
        (one) => one.job === job && one.shard === String(shard) && one.process === process,
      );
      if (run && errorMessage(error).endsWith('so it is fenced')) run.endedAtMs ??= history.nowMs;
    },
  };
  if (job !== namedJob && job !== recountedJob) history.sharerNames.set(process, name);
  let count = job === namedJob ? null : job === recountedJob ? oldCount : shardCount;
  let client = createClient();
  const hasSettled = (): boolean => history.settledJobs.has(job);
  while (!hasSettled()) {
    const stop = new AbortController();
    const own = { job, count };
    const task = (shard: NamedShard): Promise<void> => runTask(workload, own, shard);
    const all = { ...options, ...(count === newCount && { convert }), signal: stop.signal };
    const sharing = (
      count === null
        ? client.share(job, { each: `${namedFilesDirectory}/*` }, task, all)
        : client.share(job, count, task, all)
    ).catch((error: unknown) => {
      // The call may end only if the count has changed, or a task fails while it stops.
      const code = error instanceof ClusterError ? error.code : '';
      const isOutdated = code === 'ERR_BAD_ARGUMENT' && own.count === oldCount;
      if (!isOutdated && !stop.signal.aborted) cluster.onViolation(error);
      stop.abort();
    });
    let event = -1;
    while (!hasSettled() && !stop.signal.aborted && event !== 0 && event !== 1) {
      await process.sleep(50);
      event = cluster.haveFaultsStopped ? -1 : prng.below(60);
      if (event === 2 && count === shardCount)
        cluster.net.isolateProcess(process, prng.below(2 * options.lengthMs));
      if (count === null && event > 54) void changeFile(workload, client);
      if (!cluster.haveFaultsStopped) continue;
      if (count === oldCount) break;
      if (isSettled(workload, own)) history.settledJobs.add(job);
      else if (count === null && prng.below(5) === 0) void changeFile(workload, client);
    }
    if (count === oldCount && (cluster.haveFaultsStopped || prng.below(2) === 0)) count = newCount;
    const closing = event === 1 ? client.close() : null;
    stop.abort();
    await Promise.all([sharing, closing]);
    if (closing !== null) client = createClient();
  }
}

/** After the faults, it only writes. */
async function changeFile({ cluster, prng }: Workload, client: Client): Promise<void> {
  const path = `${namedFilesDirectory}/${fileNames[prng.below(fileNames.length)]}`;
  const ifFalse = [!cluster.haveFaultsStopped && prng.below(2) === 0 ? del(path) : put(path, '')];
  await client
    .transact({ compares: [when.absent(path)], ifTrue: [put(path, '')], ifFalse })
    .catch(() => undefined);
}

/** Returns true if every shard has a task. In the plain job, the running workers' names must have equal shares. */
function isSettled(
  { requester: { history } }: Workload,
  own: Pick<ShardRun, 'count' | 'job'>,
): boolean {
  const running = history.shardRuns.filter(
    ({ endedAtMs, job, process, signal }) =>
      job === own.job && endedAtMs === null && !signal.aborted && process.state === 'runs',
  );
  if (new Set(running.map(({ shard }) => shard)).size !== (own.count ?? fileNames.length))
    return false;
  if (own.count !== shardCount) return true;
  const names = [...history.sharerNames]
    .filter(([{ state }]) => state !== 'ended')
    .map(([, name]) => name);
  const shares = names.map(
    (name) => running.filter(({ process }) => history.sharerNames.get(process) === name).length,
  );
  return Math.max(...shares) - Math.min(...shares) <= 1;
}

async function runTask(
  { cluster, prng, process, requester }: Workload,
  own: Pick<ShardRun, 'count' | 'job'>,
  shard: NamedShard,
): Promise<void> {
  const { history } = requester;
  const { name, signal, token } = shard;
  const checkpoint = shard.checkpoint?.text() ?? null;
  const run: ShardRun = {
    ...{ ...own, checkpoint, process, shard: name, signal, token },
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
      if (event === 3 && prng.below(4) === 0) {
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
