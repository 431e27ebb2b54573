// Acquires and releases one lock: doozer's `client.lock` against etcd's `concurrency.Mutex`, with
// one session per client.
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { readCpuMs } from '../kernel.mjs';
import { start } from '../processes.mjs';
import { startCluster } from '../systems/start.mjs';

const locksPerRound = 800;
/** The rounds before the first measurement, in which V8 compiles the nodes and the client. */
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
      const load = await startClients(stage, cluster, clients);
      const close = async () => {
        await load.kill();
        await cluster.end();
      };
      try {
        await load.lock(warmRounds * count);
      } catch (error) {
        await close();
        throw error;
      }
      return { round: () => measure(load, cluster, count), close };
    },
  };
}

/** Starts the load generator, which runs for all rounds. The first client connects to the leader. */
async function startClients({ contender, tools }, cluster, clients) {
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
  const args = [...words, 'op=lock', `addrs=${addrs}`, `clients=${clients}`];
  const load = start(command, args, { env });
  const { child, ended } = load;
  let stderr = '';
  child.stderr.on('data', (chunk) => {
    stderr = (stderr + chunk).slice(-2000);
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const lock = async (count) => {
    child.stdin.write(`${count}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`the load generator exited with status ${await ended}: ${stderr}`);
    const result = JSON.parse(value);
    if (result.acquired !== count) throw new Error(`acquired ${result.acquired} of ${count} locks`);
    return result;
  };
  return { lock, kill: () => load.kill() };
}

async function measure(load, cluster, count) {
  const beforeMs = readCpuMs(cluster.pids());
  const { seconds, cpuSeconds } = await load.lock(count);
  const nodeUs = ((readCpuMs(cluster.pids()) - beforeMs) * 1000) / count;
  const clientUs = (cpuSeconds * 1e6) / count;
  return { totalUs: nodeUs + clientUs, nodeUs, clientUs, opsPerS: count / seconds };
}
