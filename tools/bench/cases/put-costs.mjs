// Measures the cost of a put on the leader and on a follower: heap allocation, GC pauses, memory,
// and CPU time of the main thread and of the other threads.
import { fileURLToPath } from 'node:url';
import { memoryOf, sum, threadSecondsOf } from '../kernel.mjs';
import { fill, startLoad } from '../load.mjs';
import { median } from '../statistics.mjs';
import { startCluster } from '../systems/start.mjs';
import { keys, valueBytes, warmSeconds } from './traffic.mjs';

const probe = fileURLToPath(new URL('../programs/collections.mjs', import.meta.url));

export const putCostCases = [
  putCosts('put-costs-64', '64 clients', { clients: 64, depth: 1 }),
  putCosts('put-costs-1000', '1,000 clients', { clients: 1000, depth: 1 }),
  putCosts('put-costs-4x64', '4 connections 64 deep', { clients: 4, depth: 64 }),
];

function putCosts(name, load, spec) {
  const metricsOf = (who) => [
    { key: `${who}Heap`, unit: 'bytes', target: { most: 1500 } },
    { key: `${who}CollectionMs`, unit: 'ms', target: { most: 3 } },
    { key: `${who}RssMb`, unit: 'MB' },
    { key: `${who}MainUs`, unit: 'us' },
    { key: `${who}OthersUs`, unit: 'us' },
  ];
  return {
    name,
    about: `heap, GC pauses and CPU time by thread per put, ${load}`,
    systems: ['doozer'],
    metrics: [{ key: 'opsPerS', unit: '/s' }, ...metricsOf('leader'), ...metricsOf('follower')],
    open: async (stage) => {
      const cluster = await startCluster(stage, { nodeArgs: ['--import', probe] });
      const words = { addrs: cluster.addresses, keys, size: valueBytes };
      await fill(stage.tools.doozer, words);
      const puts = { ...words, ...spec, op: 'put', secs: stage.options.secs };
      return {
        round: (n) => {
          const warm = n === 0 ? warmSeconds.first : warmSeconds.later;
          return measure(cluster, startLoad(stage.tools.doozer, { ...puts, warm }));
        },
        close: cluster.end,
      };
    },
  };
}

async function measure(cluster, load) {
  const look = () =>
    Promise.all(
      cluster.members.map(async (node) => ({
        ...threadSecondsOf(node.pid),
        ...(await node.ask()),
      })),
    );
  await load.measuring;
  const before = await look();
  await load.measured;
  const after = await look();
  const { ops, opsPerS, errors, firstError } = await load.result;
  const costs = after.map(({ heapBytes, collectionsMs, main, others }, place) => ({
    Heap: heapBytes / ops,
    CollectionMs: median(collectionsMs),
    RssMb: memoryOf(cluster.members[place].pid).rssMb,
    MainUs: ((main - before[place].main) / ops) * 1e6,
    OthersUs: ((others - before[place].others) / ops) * 1e6,
  }));
  const [leader] = costs.splice(await cluster.leader(), 1);
  const figures = { opsPerS, errors, firstError };
  for (const [key, figure] of Object.entries(leader)) {
    figures[`leader${key}`] = figure;
    figures[`follower${key}`] = sum(costs.map((cost) => cost[key])) / costs.length;
  }
  return figures;
}
