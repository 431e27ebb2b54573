// Many schedules that are due in the same second, in several processes. Each round has a cluster and a fleet of its
// own, because a fleet that waited for its next round would load the machine.
import { once } from 'node:events';
import { pause, poll } from '../../../lib/rig.mjs';
import { startHelper } from '../../helpers.mjs';
import { readCpuMs, sum } from '../../kernel.mjs';
import { connectTo } from '../../nodes.mjs';
import { startCluster } from '../../systems/start.mjs';

const windowMs = 10_000;
/** The measurement starts this long before a due time. */
const leadMs = 300;
/** A fleet that has not settled by then is measured all the same. */
const startMsMax = 90_000;

export const scheduleFleetCases = [
  ['schedules-2', 2, 10, 'every 10 s, in 2 processes'],
  ['schedules-20', 20, 10, 'every 10 s, in 20 processes'],
  ['schedules-overload', 2, 1, 'every second, in 2 processes'],
].map(([name, processCount, seconds, about]) => ({
  name,
  about: `1,000 schedules that are due together ${about}`,
  systems: ['doozer'],
  metrics: [
    { key: 'entriesPerRun', unit: 'x', ...(seconds > 1 && { target: { most: 3.05 } }) },
    { key: 'cpuPerRunUs', unit: 'us' },
    { key: 'nodeUs', unit: 'us' },
    { key: 'runsPerS', unit: '/s' },
    { key: 'lateMs', unit: 'ms' },
    { key: 'leases', unit: 'x' },
    { key: 'startMs', unit: 'ms' },
  ],
  open: async (stage) => ({ round: () => measure(stage, processCount, seconds), close: () => {} }),
}));

async function measure(stage, processCount, seconds) {
  const count = Math.ceil(1000 * stage.options.filesPart);
  const env = { BENCH_CHECKOUT: stage.contender.stand.checkout };
  await using stack = new AsyncDisposableStack();
  const cluster = stack.adopt(await startCluster(stage), (one) => one.end());
  const client = stack.use(await connectTo(...cluster.addresses));
  const fleet = [];
  stack.defer(() => Promise.all(fleet.map((one) => one.kill())));
  const startedMs = Date.now();
  const hasRecords = async () =>
    (await client.walk('/jobs/*/.schedule').toArray()).length === count;
  for (let i = 0; i < processCount; i++) {
    const address = cluster.addresses[i % cluster.addresses.length];
    fleet.push(
      await startHelper('jobs/schedule-fleet', [count, `*/${seconds} * * * * *`, address], env),
    );
    // The others start as in a deployment, which finds the records.
    if (i === 0) await poll('the records', hasRecords, { everyMs: 500 });
  }
  const takeRuns = async () => {
    const all = await Promise.all(fleet.map(ask));
    const lateMs = Math.max(...all.map((one) => one.lateMs));
    return { runCount: sum(all.map((one) => one.runCount)), lateMs };
  };
  const read = async () => ({
    atMs: Date.now(),
    nodeMs: readCpuMs(cluster.pids()),
    fleetMs: readCpuMs(fleet.map(({ pid }) => pid)),
    index: await client.admin.barrier(),
    ...(await takeRuns()),
  });

  const readAtNextWindow = () => pause(windowMs - ((Date.now() + leadMs) % windowMs)).then(read);
  // The fleet has settled once every schedule has run in a window, with about as many entries as in the one before.
  let before = await readAtNextWindow();
  for (let previousEntries = 0; before.atMs - startedMs < startMsMax;) {
    const { index } = before;
    before = await readAtNextWindow();
    const entries = before.index - index;
    if (before.runCount >= count && Math.abs(entries - previousEntries) <= 0.2 * entries) break;
    previousEntries = entries;
  }
  await pause(leadMs + 700);
  const leases = (await client.admin.leases()).length;
  await pause(Math.max(0, before.atMs + windowMs - Date.now()));
  const after = await read();
  const perRun = (key) => (after[key] - before[key]) / Math.max(1, after.runCount);
  return {
    entriesPerRun: perRun('index'),
    cpuPerRunUs: 1000 * (perRun('nodeMs') + perRun('fleetMs')),
    nodeUs: 1000 * perRun('nodeMs'),
    runsPerS: (1000 * after.runCount) / (after.atMs - before.atMs),
    lateMs: after.lateMs,
    leases,
    startMs: before.atMs - startedMs,
  };
}

async function ask({ child }) {
  child.stdin.write('\n');
  return JSON.parse(await once(child.stdout, 'data'));
}
