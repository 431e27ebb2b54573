// Measures the report of the jobs in a large tree, and the clock of a test cluster.
import { dirname, join } from 'node:path';
import { poll } from '../../../lib/rig.mjs';
import { writeFiles } from '../../files.mjs';
import { loadModule } from '../../load-module.mjs';
import { connectTo, nodeEnv } from '../../nodes.mjs';
import { runForOutput } from '../../processes.mjs';
import { startCluster } from '../../systems/start.mjs';

const jobCount = 1000;

export const jobCases = [
  {
    name: 'jobs-list',
    about: '`doozer jobs` with 1,000 schedules among 1,000,000 files, relative to no other files',
    systems: ['doozer'],
    metrics: [
      { key: 'listMs', unit: 'ms' },
      { key: 'listRatio', unit: '', target: { most: 2 } },
    ],
    open: openList,
  },
  {
    name: 'jobs-week',
    about: 'a test cluster runs a week of a daily job',
    systems: ['doozer'],
    metrics: [{ key: 'weekMs', unit: 'ms', target: { most: 5000 } }],
    open: async () => ({ round: measureWeek, close: () => {} }),
  },
];

async function openList(stage) {
  const [clusters, clients] = [[], []];
  const close = async () => {
    await Promise.all(clients.map((client) => client.close({ force: true })));
    await Promise.all(clusters.map((cluster) => cluster.end()));
  };
  try {
    for (const count of [0, Math.ceil(1_000_000 * stage.options.filesPart)]) {
      const cluster = await startCluster(stage, { voters: 1 });
      clusters.push(cluster);
      await writeFiles(stage, cluster, { count, size: 16 });
      const client = await connectTo(...cluster.addresses);
      clients.push(client);
      for (let i = 0; i < jobCount; i++) void client.schedule(`/jobs/${i}`, '0 3 1 1 *', () => {});
      const countRecords = async () => (await client.walk('/jobs/*/.schedule').toArray()).length;
      await poll('the schedules to start', async () => (await countRecords()) === jobCount, {
        everyMs: 500,
      });
    }
  } catch (error) {
    await close();
    throw error;
  }
  const doozer = join(dirname(stage.contender.stand.doozerd), 'doozer.js');
  const time = async ({ addresses: [address] }) => {
    const beganMs = performance.now();
    await runForOutput(process.execPath, [doozer, '-a', address, 'jobs'], { env: nodeEnv });
    return performance.now() - beganMs;
  };
  for (const cluster of clusters) await time(cluster);
  const round = async (n) => {
    const taken = [];
    for (const index of n % 2 === 0 ? [0, 1] : [1, 0]) taken[index] = await time(clusters[index]);
    return { listMs: taken[1], listRatio: taken[1] / taken[0] };
  };
  return { round, close };
}

async function measureWeek() {
  await using cluster = await (await loadModule('server/embed')).startCluster(1);
  let runCount = 0;
  void (await cluster.connect()).schedule('/jobs/daily', '0 3 * * *', () => runCount++);
  const beganMs = performance.now();
  await cluster.advance('7d');
  const weekMs = performance.now() - beganMs;
  if (runCount !== 7) throw new Error(`a daily job ran ${runCount} times in a week`);
  return { weekMs };
}
