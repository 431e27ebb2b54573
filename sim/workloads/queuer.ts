import { ClusterError, errorMessage } from '../../src/base/index.ts';
import {
  type Calendar,
  type Client,
  type QueueJob,
  UnrecoverableError,
} from '../../src/client/index.ts';

import type { QueuedJob, QueueRun } from '../history.ts';
import { wallStartMs } from '../host.ts';
import { groupConcurrency, lockLeaseMs, queuePath } from './locks.ts';
import type { Workload } from './workload.ts';

const dayMs = 86_400_000;
const jobsMax = 10;

/** Until the faults stop, the first worker's clock is wrong in the runs in which no node's can be. */
export function drawQueueCalendar({ cluster, prng, requester }: Workload): Calendar {
  const hasWrongClock = requester.name === 'q0' && cluster.plan.seed % 3 === 1;
  const errorMs = hasWrongClock ? ([21 * dayMs, -21 * dayMs, 5000, -5000][prng.below(4)] ?? 0) : 0;
  return {
    nowMs: () => wallStartMs + cluster.world.nowMs + (cluster.haveFaultsStopped ? 0 : errorMs),
    parse: () => () => null,
  };
}

/**
 * Adds jobs and works on them. The worker restarts or closes now and then, and is cut off or paused. After the
 * faults, the queue must become empty.
 */
export async function runQueuer(
  workload: Workload,
  createClient: (part: string) => Client,
): Promise<void> {
  const { cluster, prng, process, requester } = workload;
  const { history } = requester;
  const { seed } = cluster.plan;
  history.queueTerms = { isInSequence: seed % 5 < 2, mayHaveWrongClock: seed % 3 > 0 };
  const producer = createClient('p');
  const lengthMs = lockLeaseMs(prng.below(200));
  const adds = Array.from({ length: 4 }, () => addJob(workload, producer));
  let client = createClient('');
  let isEmpty = false;
  for (let turn = 0; !isEmpty; turn++) {
    const stop = new AbortController();
    const call = { hasLeftUnconfirmed: false };
    const onRetry = (error: unknown): void => {
      call.hasLeftUnconfirmed ||= errorMessage(error).endsWith('may be repeated');
    };
    const limit = history.queueTerms.isInSequence ? { inSequence: true } : { groupConcurrency };
    const retries = { attempts: 4, backoffMs: 100, onRetry };
    const options = {
      ...limit,
      ...retries,
      concurrency: 1 + prng.below(5),
      lengthMs,
      signal: stop.signal,
    };
    const working = client
      .queue<number>(queuePath)
      .work((job) => runTask(workload, call, job), options)
      .catch(cluster.onViolation);
    // A dispatcher that has read a wrong clock would read it again only after a minute.
    const wasFaulty = !cluster.haveFaultsStopped;
    let event = -1;
    while (wasFaulty && !cluster.haveFaultsStopped && event !== 0 && event !== 1) {
      await process.sleep(50);
      event = prng.below(70);
      if (cluster.haveFaultsStopped) break;
      if (event === 2) cluster.net.isolateProcess(process, prng.below(2 * lengthMs));
      if (event > 63 && adds.length < jobsMax)
        for (let i = prng.below(4); i >= 0; i--) adds.push(addJob(workload, producer));
    }
    if (cluster.haveFaultsStopped) cluster.wrongClock.correct();
    if (!wasFaulty) {
      await Promise.all(adds);
      while (!(await isQueueEmpty(producer))) await process.sleep(200);
      isEmpty = true;
    }
    const closing = event === 1 ? client.close() : null;
    stop.abort();
    await Promise.all([working, closing]);
    if (closing !== null) client = createClient(`.${turn}`);
  }
  history.recordClientClose(requester.name);
}

async function isQueueEmpty(client: Client): Promise<boolean> {
  const names = await client
    .list(`${queuePath}/.queue`)
    .toArray()
    .catch(() => null);
  return (
    names?.every((name) => ['marker', 'failed', 'workers', 'dispatcher'].includes(name)) === true
  );
}

async function addJob({ prng, requester: { history } }: Workload, client: Client): Promise<void> {
  const group = ['a', 'a', 'a', 'b', undefined][prng.below(5)];
  const delayMs = prng.below(6) === 0 ? prng.below(3000) : 0;
  const jobId = prng.below(5) === 0 ? `id${prng.below(3)}` : undefined;
  const job: QueuedJob = {
    group,
    delayMs,
    calledAtMs: history.nowMs,
    addedAtMs: null,
    isRefused: false,
    runs: [],
  };
  const data = history.queuedJobs.push(job) - 1;
  try {
    if (await client.queue(queuePath).add(data, { group, delayMs, jobId }))
      job.addedAtMs = history.nowMs;
    else job.isRefused = true;
  } catch (error) {
    job.isRefused = error instanceof ClusterError && error.effect === 'none';
  }
}

async function runTask(
  { cluster, prng, process, requester }: Workload,
  call: QueueRun['call'],
  job: QueueJob<number>,
): Promise<void> {
  const { history } = requester;
  const { guard, token } = job;
  const times = { startedAtMs: history.nowMs, abortedAtMs: null, endedAtMs: null };
  const run: QueueRun = { ...times, call, path: guard.path, token, hasFailed: false };
  history.queuedJobs[job.data]?.runs.push(run);
  const event = cluster.haveFaultsStopped ? 2 + prng.below(28) : prng.below(30);
  const isLong = event === 0;
  const signal = isLong || prng.below(2) === 0 ? job.signal : null;
  signal?.addEventListener('abort', () => (run.abortedAtMs = history.nowMs));
  if (event === 1) {
    process.pause();
    cluster.world.after(prng.below(2500), () => process.resume(prng));
  }
  await process.sleep(prng.below(isLong ? 2500 : 300));
  run.endedAtMs = history.nowMs;
  run.hasFailed = event >= 2 && event < 10;
  if (run.hasFailed)
    throw event === 2 ? new UnrecoverableError('for good') : new Error('the task failed');
}
