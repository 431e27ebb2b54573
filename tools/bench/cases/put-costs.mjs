// Measures the cost of a put on the leader and on a follower: heap allocation, GC pauses, memory,
// and CPU time of the main thread and of the other threads.
import { fileURLToPath } from 'node:url';
import { readMemory, readThreadSeconds, sum } from '../kernel.mjs';
import { fill, startLoad } from '../load.mjs';
import { median } from '../statistics.mjs';
import { startCluster } from '../systems/start.mjs';
import { keys, valueBytes, warmSeconds } from './traffic.mjs';

const probe = fileURLToPath(new URL('../programs/collections.mjs', import.meta.url));

export const putCostCases = [
  putCosts('put-costs-64', '64 clients', { clients: 64, depth: 1 }),
  putCosts('put-costs-1000', '1,000 clients', { clients: 1000, depth: 1 }),
  putCosts('put-costs-4x64', '4 connections with 64 requests in flight each', {
    clients: 4,
    depth: 64,
  }),
];

function putCosts(name, load, spec) {
  const metricsOf = (role) => [
    { key: `${role}Heap`, unit: 'bytes', target: { most: 1500 } },
    { key: `${role}CollectionMs`, unit: 'ms', target: { most: 3 } },
    { key: `${role}RssMb`, unit: 'MB' },
    { key: `${role}MainUs`, unit: 'us' },
    { key: `${role}OthersUs`, unit: 'us' },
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
  const sample = () =>
    Promise.all(
      cluster.members.map(async (node) => ({
        ...readThreadSeconds(node.pid),
        ...(await node.ask()),
      })),
    );
  await load.measuring;
  const before = await sample();
  await load.measured;
  const after = await sample();
  const { ops, opsPerS, errors, firstError } = await load.result;
  const costs = after.map(({ heapBytes, collectionsMs, main, others }, index) => ({
    Heap: heapBytes / ops,
    CollectionMs: median(collectionsMs),
    RssMb: readMemory(cluster.members[index].pid).rssMb,
    MainUs: ((main - before[index].main) / ops) * 1e6,
    OthersUs: ((others - before[index].others) / ops) * 1e6,
  }));
  const [leader] = costs.splice(await cluster.leader(), 1);
  const figures = { opsPerS, errors, firstError };
  for (const [key, figure] of Object.entries(leader)) {
    figures[`leader${key}`] = figure;
    figures[`follower${key}`] = sum(costs.map((cost) => cost[key])) / costs.length;
  }
  return figures;
}
