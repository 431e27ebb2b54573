import type { Calendar, Client, ScheduledRun } from '../../src/client/index.ts';
import type { ScheduleRun } from '../history.ts';
import { wallStartMs } from '../host.ts';
import { lockLeaseMs, scheduledJob } from './locks.ts';
import type { Workload } from './workload.ts';

const dayMs = 86_400_000;

/** The clock may be wrong until the faults stop. An expression is a period in milliseconds. */
export function drawCalendar({ cluster, prng }: Workload): Calendar {
  const errorMs = [0, 0, 3 * dayMs, -3 * dayMs, 1500, -1500][prng.below(6)] ?? 0;
  return {
    nowMs: () => wallStartMs + cluster.world.nowMs + (cluster.haveFaultsStopped ? 0 : errorMs),
    parse: (period) => (ms) => (Math.floor(ms / Number(period)) + 1) * Number(period),
  };
}

/** Calls `schedule` with changing expressions. Some runs throw, take long or stop early. After the faults, one must succeed. */
export async function runScheduler(workload: Workload, createClient: () => Client): Promise<void> {
  const { cluster, prng, process, requester } = workload;
  const { history } = requester;
  const runTask = async ({ due, token }: ScheduledRun, stopped: AbortSignal): Promise<void> => {
    const times = { dueMs: due.getTime(), startedAtMs: history.nowMs, endedAtMs: null };
    const run: ScheduleRun = { ...times, token, hasFinished: false };
    history.scheduleRuns.push(run);
    const event = cluster.haveFaultsStopped ? -1 : prng.below(15);
    await process.sleep(prng.below(event === 0 ? 2500 : 100));
    run.endedAtMs = history.nowMs;
    if (event === 1) throw new Error('the task failed');
    if (stopped.aborted) return;
    run.hasFinished = true;
    if (event === -1 && history.nowMs + wallStartMs - run.dueMs < 3000)
      history.settledJobs.add(scheduledJob);
  };
  let client = createClient();
  while (!history.settledJobs.has(scheduledJob)) {
    const stop = new AbortController();
    const catchUp = (['latest', 'all', 'none'] as const)[prng.below(3)] ?? 'latest';
    const options = { catchUp, lengthMs: lockLeaseMs(prng.below(200)), onRetry: (): void => {} };
    const period = prng.below(4) === 0 ? '2000' : '1000';
    const { signal } = stop;
    const scheduling = client
      .schedule(scheduledJob, period, (run) => runTask(run, signal), { ...options, signal })
      .catch((error: unknown) => {
        cluster.onViolation(error);
        stop.abort();
      });
    // A process whose clock has been set would notice that only after a minute.
    const wasFaulty = !cluster.haveFaultsStopped;
    let event = -1;
    while (
      !history.settledJobs.has(scheduledJob) &&
      !stop.signal.aborted &&
      ![0, 1].includes(event)
    ) {
      await process.sleep(50);
      if (!cluster.haveFaultsStopped) event = prng.below(100);
      else if (wasFaulty) break;
    }
    const closing = event === 1 ? client.close() : null;
    stop.abort();
    await Promise.all([scheduling, closing]);
    if (closing !== null) client = createClient();
  }
}
