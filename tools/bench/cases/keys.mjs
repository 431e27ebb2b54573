// Measures unique keys: how fast one process issues keys from prefetched sets, and how fast 1,000
// clients get one key each. If etcd is on PATH, the latter is compared with compare-and-swap on an
// etcd counter.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readCpuSeconds, sum } from '../kernel.mjs';
import { connectTo } from '../nodes.mjs';
import { runForOutput } from '../processes.mjs';
import { startEtcd } from '../systems/etcd.mjs';
import { startCluster } from '../systems/start.mjs';

const program = fileURLToPath(new URL('../programs/key-takers.mjs', import.meta.url));
const clients = 1000;
/** Long enough for the key sets to reach their final size. */
const warmMs = 2000;
let etcdStarts = 0;

export const keysCase = {
  name: 'keys',
  about:
    'keys from one process; one key each for 1,000 clients, compared with compare-and-swap on etcd',
  systems: ['doozer'],
  metrics: [
    { key: 'keysPerS', unit: '/s', target: { least: 1_000_000 } },
    { key: 'keyNs', unit: 'ns' },
    { key: 'takersPerS', unit: '/s' },
    { key: 'takerUs', unit: 'us' },
    { key: 'etcdTakersPerS', unit: '/s' },
    { key: 'etcdTakerUs', unit: 'us' },
  ],
  open: async (stage) => {
    const hasEtcd = spawnSync('etcd', ['--version']).status === 0;
    const cluster = await startCluster(stage);
    return {
      round: async () => {
        const ofOne = await measureSingleProcess(cluster, stage.options.secs * 1000);
        const ours = await takeAll('doozer', cluster);
        const etcd = hasEtcd ? await takeFromEtcd(stage) : null;
        const theirs = { etcdTakersPerS: etcd?.perS, etcdTakerUs: etcd?.us };
        return { ...ofOne, takersPerS: ours.perS, takerUs: ours.us, ...theirs, ours, etcd };
      },
      close: cluster.end,
    };
  },
};

async function measureSingleProcess({ addresses }, ms) {
  const client = await connectTo(...addresses);
  const rows = client.keys('rows');
  const countFor = async (limitMs) => {
    const endMs = performance.now() + limitMs;
    let taken = 0;
    while (performance.now() < endMs) {
      for (let i = 0; i < 1000; i++) await rows.next();
      taken += 1000;
    }
    return taken;
  };
  await countFor(warmMs);
  const [beganMs, before] = [performance.now(), process.cpuUsage()];
  const taken = await countFor(ms);
  const { user, system } = process.cpuUsage(before);
  const keysPerS = (taken / (performance.now() - beganMs)) * 1000;
  await client.close();
  return { keysPerS, keyNs: ((user + system) / taken) * 1000 };
}

/** In the result, `us` is the nodes' CPU time per client, including its connection. */
async function takeAll(system, { addresses, pids }) {
  const seconds = () => sum(pids().map(readCpuSeconds));
  const before = seconds();
  const taken = JSON.parse(
    await runForOutput(process.execPath, [program, system, clients, ...addresses]),
  );
  return { ...taken, us: ((seconds() - before) / taken.takers) * 1e6 };
}

/**
 * Starts a new etcd each round, so that the counter is reset and etcd uses no CPU while doozer is
 * measured.
 */
async function takeFromEtcd({ scratch }) {
  const etcd = await startEtcd({
    folder: join(scratch, `keys-etcd-${++etcdStarts}`),
    command: ['etcd'],
  });
  try {
    return await takeAll('etcd', etcd);
  } finally {
    await etcd.end();
  }
}
