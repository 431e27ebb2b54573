import { type Client, connect } from '../../src/client/connect/index.ts';
import { Campaign } from '../support/campaign.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import { type DrillJob, queuePath, toGroup, workOptions } from './jobs.ts';
import { monotonicMs, type Run, Workers } from './workers.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: () => 8 * minuteMs,
};

const { groupConcurrency, lengthMs } = workOptions;
const delayMs = 1000;
const pollMs = 500;

/** The earliest start of each accepted job, by id. */
type Accepted = Map<number, number>;

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const campaign = await Campaign.bootstrap(scratch, reporter, argv, { voters: 3 });
  const client = await connect({ addresses: campaign.addresses });
  scratch.atEnd(() => client.close({ force: true }));
  const workers = new Workers(scratch, campaign.addresses);
  let lastId = 0;
  const restartNodes = async (nodes: readonly number[]): Promise<void> => {
    await Promise.all(nodes.map((node) => campaign.kill(node)));
    await pause(2 * lengthMs);
    for (const node of nodes) campaign.start(node);
  };
  const events: Record<string, () => Promise<unknown>> = {
    'no fault': () => pause(2000),
    'a rolling deployment': async () => {
      for (const worker of [...workers.fleet]) await workers.stop(worker);
    },
    'a kill of each worker': async () => {
      for (const worker of [...workers.fleet]) {
        workers.signal(worker, 'SIGKILL');
        await pause(lengthMs);
      }
    },
    'a pause of each worker': async () => {
      for (const worker of [...workers.fleet]) {
        workers.signal(worker, 'SIGSTOP');
        await pause(1.5 * lengthMs);
        workers.signal(worker, 'SIGCONT');
      }
    },
    'a kill of the leader': async () => {
      workers.suspectAll();
      await restartNodes([(await campaign.leader()) ?? 0]);
    },
    'a kill of all nodes': async () => {
      workers.suspectAll();
      await restartNodes(campaign.nodeIndexes);
    },
    'a job that kills its workers': async () => {
      await client.queue<DrillJob>(queuePath).add({ id: 0, fault: 'kills' });
      const hasFailed = async (): Promise<true | null> => (await countFailed(client)) > 0 || null;
      await until('that job to fail', 2 * minuteMs, hasFailed, pollMs);
    },
  };
  const job = client.job(queuePath);
  const isReady = async (): Promise<true | null> =>
    (await job.status())?.processes?.length === workers.fleet.size || null;
  await until('the workers to start', minuteMs, isReady, pollMs);
  for (const [title, inject] of Object.entries(events)) {
    const injecting = inject().then(() => pause(1000));
    const accepted = await produce(client, () => ++lastId, injecting);
    const haveRun = async (): Promise<true | null> => {
      const done = new Set(await client.list('/done').toArray());
      return accepted.keys().every((id) => done.has(String(id))) || null;
    };
    await until(`the jobs to run after ${title}`, minuteMs, haveRun, pollMs);
    const repeatCount = check(accepted, workers.runs);
    reporter.result(
      `${title}: ${accepted.size} jobs accepted, all of them run; ${repeatCount} repeated without a failure`,
    );
    workers.clearSuspicion();
  }
  expect((await countFailed(client)) === 1, 'only the job that kills its workers has failed');
  const killCount = workers.runs.filter(({ id }) => id === 0).length;
  reporter.result(`the job that kills its workers was given up after ${killCount} starts`);
}

const countFailed = async (client: Client): Promise<number> =>
  (await client.walk(`${queuePath}/.queue/failed/*`).toArray()).length;

/** Adds jobs until `event` has ended. */
async function produce(
  client: Client,
  takeId: () => number,
  event: Promise<void>,
): Promise<Accepted> {
  const queue = client.queue<DrillJob>(queuePath);
  const accepted: Accepted = new Map();
  const adds: Promise<unknown>[] = [];
  const ended = event.then(() => true);
  while (!(await Promise.race([ended, pause(50)]))) {
    const id = takeId();
    const options = { group: toGroup(id), delayMs: id % 10 === 0 ? delayMs : 0 };
    const dueMs = monotonicMs() + options.delayMs;
    const adding = queue.add({ id, ...(id % 25 === 0 && { fault: 'throws' }) }, options);
    // A job whose add has failed may or may not run.
    adds.push(adding.then(() => accepted.set(id, dueMs)).catch(() => undefined));
  }
  await Promise.all(adds);
  return accepted;
}

/** Returns the number of starts that no failure explains. */
function check(accepted: Accepted, allRuns: readonly Run[]): number {
  const runs = allRuns.filter(({ id }) => accepted.has(id)).sort((a, b) => a.startMs - b.startMs);
  let repeatCount = 0;
  for (const [id, ofJob] of Map.groupBy(runs, (run) => run.id)) {
    expect(
      ofJob.every(({ startMs }) => startMs + 1 >= (accepted.get(id) ?? 0)),
      `job ${id} waits for its delay`,
    );
    const unexplained = ofJob.slice(0, -1).filter(({ hasFailed }) => !hasFailed);
    expect(
      unexplained.every(({ worker }) => worker.isSuspect),
      `job ${id} starts again only after a failure, or the loss of a lease`,
    );
    repeatCount += unexplained.length;
  }
  const trusted = runs.filter(({ worker }) => !worker.isSuspect);
  for (const [group, ofGroup] of Map.groupBy(trusted, ({ id }) => toGroup(id)))
    for (const { startMs } of ofGroup) {
      const running = ofGroup.filter((run) => run.startMs <= startMs && run.endMs > startMs);
      expect(running.length <= groupConcurrency, `the group "${group}" keeps its limit`);
    }
  return repeatCount;
}
