// Fifty workers share a job. They run in this process, each with its own connection.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { poll } from '../../../lib/rig.mjs';
import { readFinalOutput, startHelper } from '../../helpers.mjs';
import { connectTo } from '../../nodes.mjs';
import { startCluster } from '../../systems/start.mjs';

const workerCount = 50;
/** Longer than the interval between two renewals of the default lease. */
const quietMs = 4000;

const countedCases = [64, 1024].map((count) => ({
  name: `share-${count}`,
  about: `${workerCount} workers divide ${count} shards; then one joins, and one stops`,
  systems: ['doozer'],
  metrics: [
    { key: 'settleMs', unit: 'ms', target: { most: 2000 } },
    { key: 'joinMs', unit: 'ms', target: { most: 1000 } },
    { key: 'stopMs', unit: 'ms', target: { most: 200 } },
    { key: 'settledWrites', unit: 'x', target: { most: 0 } },
  ],
  open: async (stage) => {
    const cluster = await startCluster(stage);
    const { addresses } = cluster;
    const clients = await Promise.all(
      Array.from({ length: workerCount + 1 }, (_, i) => connectTo(addresses[i % addresses.length])),
    );
    let rounds = 0;
    return {
      round: () => measure(clients, `/bench/job-${rounds++}`, count),
      close: () => Promise.all(clients.map((client) => client.close())).then(() => cluster.end()),
    };
  },
}));

const fileCount = 4000;

const eachCase = {
  name: 'share-each',
  about: `three workers have a shard for each of ${fileCount} files; then further files are created`,
  systems: ['doozer'],
  metrics: [
    { key: 'settleMs', unit: 'ms' },
    { key: 'startMs', unit: 'ms', target: { most: 200 } },
  ],
  open: async (stage) => {
    const cluster = await startCluster(stage);
    const clients = await Promise.all(cluster.addresses.map((address) => connectTo(address)));
    const [client] = clients;
    for (let i = 0; i < fileCount; i += 100)
      await Promise.all(
        Array.from({ length: 100 }, (_, j) => client.set(`/bench/tenants/t${i + j}`, '')),
      );
    let rounds = 0;
    return {
      round: () => measureEach(clients, `/bench/each-${rounds++}`),
      close: () => Promise.all(clients.map((one) => one.close())).then(() => cluster.end()),
    };
  },
};

const planCase = {
  name: 'share-plan',
  about: 'the bytes of the plan that one new file among 4,000 shards writes, on average',
  systems: ['doozer'],
  metrics: [{ key: 'planBytes', unit: 'B' }],
  open: async (stage) => {
    const cluster = await startCluster(stage, { voters: 1 });
    const env = { BENCH_CHECKOUT: stage.contender.stand.checkout };
    const round = async (n) => {
      const helper = await startHelper(
        'jobs/share-plan',
        [cluster.addresses[0], `/bench/${n}`],
        env,
      );
      return JSON.parse(await readFinalOutput(helper));
    };
    return { round, close: () => cluster.end() };
  },
};

export const shareCases = [...countedCases, eachCase, planCase];

/** `startMs` is the slowest of ten. */
async function measureEach(clients, path) {
  const [client, stop, running] = [clients[0], new AbortController(), new Set()];
  const task = async ({ name, signal }) => {
    running.add(name);
    await once(signal, 'abort');
    running.delete(name);
  };
  let fromMs = performance.now();
  const workers = clients.map((one) =>
    one.share(path, { each: '/bench/tenants/*' }, task, { signal: stop.signal }),
  );
  await poll('the job to settle', () => running.size === fileCount, { everyMs: 2 });
  const settleMs = performance.now() - fromMs;
  await sleep(quietMs);
  let startMs = 0;
  for (let i = 0; i < 10; i++) {
    fromMs = performance.now();
    await client.set(`/bench/tenants/new${i}`, '');
    await poll('the task to start', () => running.has(`new${i}`), { everyMs: 1 });
    startMs = Math.max(startMs, performance.now() - fromMs);
    await client.delete(`/bench/tenants/new${i}`);
  }
  stop.abort();
  await Promise.all(workers);
  return { settleMs, startMs };
}

async function measure(clients, path, count) {
  const workers = [];
  const start = (client) => {
    const worker = { stop: new AbortController(), running: 0 };
    const task = async ({ signal }) => {
      worker.running++;
      await once(signal, 'abort');
      worker.running--;
    };
    worker.done = client.share(path, count, task, { signal: worker.stop.signal });
    workers.push(worker);
  };
  const isSettled = () => {
    const shares = workers.map(({ running }) => running);
    const total = shares.reduce((sum, share) => sum + share);
    return total === count && Math.max(...shares) - Math.min(...shares) <= 1;
  };
  const time = async (change) => {
    const startMs = performance.now();
    change();
    await poll('the job to settle', isSettled, { everyMs: 2 });
    return performance.now() - startMs;
  };
  const settleMs = await time(() => clients.slice(1).forEach(start));
  const joinMs = await time(() => start(clients[0]));
  const leaver = workers[0];
  const stopMs = await time(() => workers.shift().stop.abort());
  await leaver.done;
  const from = (await clients[0].revision()) + 1;
  await sleep(quietMs);
  let settledWrites = 0;
  for await (const _ of clients[0].watch(`${path}/**`, { from, to: await clients[0].nop() }))
    settledWrites++;
  for (const { stop } of workers) stop.abort();
  await Promise.all(workers.map(({ done }) => done));
  return { settleMs, joinMs, stopMs, settledWrites };
}
