// Measures the queue against BullMQ and pg-boss, and what it costs a cluster and its other clients.
import { once } from 'node:events';
import { join } from 'node:path';
import { pause, poll } from '../../../lib/rig.mjs';
import { readCpuSeconds, sum } from '../../kernel.mjs';
import { runLoad } from '../../load.mjs';
import { connectTo } from '../../nodes.mjs';
import { start } from '../../processes.mjs';
import { quantile } from '../../statistics.mjs';
import { startCluster } from '../../systems/start.mjs';

const program = join(import.meta.dirname, '../../programs/queue-client.mjs');
const workerCount = 3;
const jobsPerSecondOfRound = 2000;
const warmJobCount = 20_000;
const loneJobCount = 150;
/** Lets the workers start, and elect their dispatcher. */
const startMs = 500;
const idleMs = 12_000;

const atLeast = (least) => ({ than: 'redis', least });

export const queueCases = [
  {
    name: 'queue',
    about: '64 concurrent adds; three workers of 32 drain them; then lone jobs, 20 ms apart',
    systems: ['doozer', 'redis', 'redis-defaults', 'postgres'],
    metrics: [
      { key: 'addsPerS', unit: '/s', target: atLeast(1) },
      { key: 'addUs', unit: 'us' },
      { key: 'drainedPerS', unit: '/s', target: atLeast(1) },
      { key: 'drainUs', unit: 'us' },
      { key: 'startMs', unit: 'ms', target: { than: 'redis', most: 2.5 } },
    ],
    open: withFleet(measureRates),
  },
  {
    name: 'queue-entries',
    about: 'log entries for a lone job and while idle, with 1 and with 20 workers',
    systems: ['doozer'],
    metrics: [1, 20].flatMap((count) => [
      { key: `loneWith${count}`, unit: '', target: { most: 3 } },
      { key: `idleWith${count}`, unit: '', target: { most: 0 } },
    ]),
    rounds: () => 1,
    open: async (stage) => {
      const cluster = await startCluster(stage);
      const round = async () => ({
        ...(await countEntries(cluster, 1)),
        ...(await countEntries(cluster, 20)),
      });
      return { round, close: cluster.end };
    },
  },
  {
    name: 'queue-failover',
    about: 'the longest pause of a queue whose dispatcher is killed',
    systems: ['doozer'],
    metrics: [{ key: 'pauseMs', unit: 'ms', target: { most: 3000 } }],
    open: withFleet(measureFailover),
  },
  {
    name: 'queue-neighbour',
    about: "another client's puts, beside 500 jobs a second",
    systems: ['doozer'],
    metrics: [
      { key: 'p99Ms', unit: 'ms' },
      { key: 'p99Ratio', unit: '', target: { most: 3 } },
    ],
    open: withFleet(measureNeighbour),
  },
];

/** Returns the `open` of a case whose rounds have a cluster, a producer and workers. */
function withFleet(measure) {
  return async (stage) => {
    const cluster = await startCluster(stage);
    const clients = [];
    const close = () => Promise.all(clients.map(({ kill }) => kill())).then(cluster.end);
    const startOne = async () => clients[clients.push(await startClient(stage, cluster)) - 1];
    const fleet = { cluster, stage, startOne, workers: [] };
    try {
      fleet.producer = await startOne();
      while (fleet.workers.length < workerCount) fleet.workers.push(await startOne());
      await open(fleet, 'warm');
      await fleet.producer.ask('fill', warmJobCount);
      await drain(fleet, warmJobCount);
    } catch (error) {
      await close();
      throw error;
    }
    return { round: (n) => measure(fleet, `round_${n}`), close };
  };
}

async function startClient({ contender, scratch }, { addresses }) {
  const env = contender.stand ? { BENCH_CHECKOUT: contender.stand.checkout } : {};
  const options = { env, ipc: true, log: join(scratch, `queue-${contender.name}.log`) };
  const client = start(process.execPath, [program, contender.system, ...addresses], options);
  const receive = async () => {
    const [reply] = await Promise.race([
      once(client.child, 'message'),
      client.ended.then(() => []),
    ]);
    if (reply === undefined) client.expectRunning();
    return reply[0];
  };
  await receive();
  const ask = (...message) => {
    client.child.send(message);
    return receive();
  };
  return { ask, kill: () => client.kill(), pid: client.pid };
}

const askAll = (clients, ...message) => Promise.all(clients.map(({ ask }) => ask(...message)));

/** One after the other, because pg-boss creates a table. */
async function open({ producer, workers }, ...args) {
  for (const { ask } of [producer, ...workers]) await ask('open', ...args);
}

const awaitStarts = (workers, count) =>
  poll(`${count} jobs to start`, async () => sum(await askAll(workers, 'count')) >= count, {
    ...{ everyMs: 20, timeoutMs: 300_000 },
  });

async function drain({ workers }, count) {
  await askAll(workers, 'work');
  await awaitStarts(workers, count);
  await askAll(workers, 'stop');
  const ranCount = sum(await askAll(workers, 'count'));
  if (ranCount !== count) throw new Error(`${count} jobs ran ${ranCount} times`);
}

async function measureRates(fleet, name) {
  const { cluster, producer, stage, workers } = fleet;
  const count = Math.ceil(stage.options.secs * jobsPerSecondOfRound);
  const pids = [...cluster.pids(), ...[producer, ...workers].map(({ pid }) => pid)];
  const time = async (step) => {
    const [cpuSeconds, beganMs] = [sum(pids.map(readCpuSeconds)), performance.now()];
    await step();
    const perS = (count * 1000) / (performance.now() - beganMs);
    return [perS, ((sum(pids.map(readCpuSeconds)) - cpuSeconds) * 1e6) / count];
  };
  await open(fleet, name);
  const [addsPerS, addUs] = await time(() => producer.ask('fill', count));
  await producer.ask('settle');
  const [drainedPerS, drainUs] = await time(() => drain(fleet, count));

  await open(fleet, `${name}_idle`, true);
  await askAll(workers, 'work');
  await pause(startMs);
  await producer.ask('trickle', loneJobCount, 20);
  await awaitStarts(workers, loneJobCount);
  await askAll(workers, 'stop');
  const delays = (await askAll(workers, 'starts')).flat().map(([, delayMs]) => delayMs);
  delays.sort((a, b) => a - b);
  return { addsPerS, addUs, drainedPerS, drainUs, startMs: quantile(delays, 0.5) };
}

/** The first worker to start is the dispatcher. */
async function measureFailover(fleet, name) {
  const { producer, workers } = fleet;
  await open(fleet, name);
  for (const { ask } of workers) {
    await ask('work');
    await pause(startMs);
  }
  const adding = producer.ask('pace', 600, 10);
  await pause(1000);
  await workers.shift().kill();
  await adding;
  await askAll(workers, 'stop');
  const times = (await askAll(workers, 'starts')).flat().map(([atMs]) => atMs);
  times.sort((a, b) => a - b);
  times.push(Number(process.hrtime.bigint()) / 1e6);
  workers.push(await fleet.startOne());
  return { pauseMs: Math.max(...times.slice(1).map((atMs, i) => atMs - times[i])) };
}

async function measureNeighbour(fleet, name) {
  const { cluster, producer, stage, workers } = fleet;
  const { secs } = stage.options;
  const spec = { op: 'put', addrs: cluster.addresses, clients: 1, size: 100, keys: 1000 };
  const measurePuts = () => runLoad(stage.tools.native, { ...spec, secs, warm: 1 }, cluster.pids());
  await open(fleet, name);
  await askAll(workers, 'work');
  const alone = await measurePuts();
  const count = Math.ceil(500 * (secs + 3));
  const [{ p99Ms }] = await Promise.all([measurePuts(), producer.ask('pace', count, 2)]);
  await awaitStarts(workers, count);
  await askAll(workers, 'stop');
  return { p99Ms, p99Ratio: p99Ms / alone.p99Ms, aloneP99Ms: alone.p99Ms };
}

/** The workers run in this process, each with its own connection. */
async function countEntries({ addresses }, count) {
  const clients = await Promise.all(Array.from({ length: count }, () => connectTo(...addresses)));
  const [producer] = clients;
  const path = `/queues/entries-${count}`;
  const from = (await producer.revision()) + 1;
  /** Omits the entries that the nodes write about themselves. */
  const readIndex = async () => {
    const to = await producer.revision();
    const { commitIndex } = await producer.admin.status();
    const own = await Array.fromAsync(producer.watchTransactions('/ctl/**', { from, to }));
    return commitIndex - own.length;
  };
  let ranCount = 0;
  const working = clients.map((client) => client.queue(path).work(() => ranCount++));
  const runOne = async () => {
    const before = ranCount;
    await producer.queue(path).add({});
    await poll('the job to run', () => ranCount > before);
    await pause(startMs);
  };
  await pause(startMs);
  await runOne();
  const idleIndex = await readIndex();
  await pause(idleMs);
  const loneIndex = await readIndex();
  await runOne();
  const lone = (await readIndex()) - loneIndex;
  await Promise.all([...clients.map((client) => client.close()), ...working]);
  return { [`loneWith${count}`]: lone, [`idleWith${count}`]: loneIndex - idleIndex };
}
