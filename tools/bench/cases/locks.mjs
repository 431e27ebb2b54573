// Acquires and releases one lock: doozer's `client.lock` against etcd's `concurrency.Mutex`, with
// one session per client.
import { fileURLToPath } from 'node:url';
import { openCountedLoad } from '../counted-load.mjs';
import { startCluster } from '../systems/start.mjs';

const locksPerRound = 800;
const warmRounds = 5;

export const lockCases = [
  lockCase(1, 'lock and release, uncontended'),
  lockCase(50, 'lock and release, 50 contenders'),
];

function lockCase(clients, about) {
  return {
    name: `lock-${clients}`,
    about: `${about}: CPU time of the nodes and the clients`,
    systems: ['doozer', 'etcd'],
    metrics: [
      { key: 'totalUs', unit: 'us', target: { than: 'etcd', most: 0.8 } },
      { key: 'nodeUs', unit: 'us', target: { than: 'etcd', most: 0.8 } },
      { key: 'clientUs', unit: 'us' },
      { key: 'opsPerS', unit: '/s' },
    ],
    open: async (stage) => {
      const cluster = await startCluster(stage);
      const count = Math.ceil(locksPerRound * stage.options.filesPart);
      const tool = await planClients(stage, cluster, clients);
      return openCountedLoad(cluster, tool, count, warmRounds * count);
    },
  };
}

/** The first client connects to the leader. */
async function planClients({ contender, tools }, cluster, clients) {
  const program = fileURLToPath(new URL('../programs/lock-load.mjs', import.meta.url));
  const { command, words, env } =
    contender.system === 'etcd'
      ? tools.etcd
      : {
          command: process.execPath,
          words: [program],
          env: { BENCH_CHECKOUT: contender.stand.checkout },
        };
  const leader = await cluster.leader();
  const addrs = [...cluster.addresses.slice(leader), ...cluster.addresses.slice(0, leader)];
  return { command, env, words: [...words, 'op=lock', `addrs=${addrs}`, `clients=${clients}`] };
}
