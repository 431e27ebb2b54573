// Measures files with a `ttl` against plain files, etcd's leases and Redis.
import { pause, poll } from '../../lib/rig.mjs';
import { benchPath, writeFiles } from '../files.mjs';
import { readCpuMs, readMemory, toNodeMemoryLimit } from '../kernel.mjs';
import { runLoad, startLoad, summariseBins } from '../load.mjs';
import { connectTo } from '../nodes.mjs';
import { startCluster } from '../systems/start.mjs';
import { getLoadTool, keys, warmSeconds } from './traffic.mjs';

const valueBytes = 64;
const daySeconds = 86_400;
/** Each load is a new process, whose code V8 must optimise too. */
const laterWarmSeconds = 4;
const settleMs = 3000;
/** The time for the other client's puts before the burst, beyond twice the time that the files take to write. */
const burstLeadMs = 15_000;
const burstTimeoutMs = 120_000;
const idleMinutes = 2;
const churn = { keysPerSecond: 1000, seconds: 100, ttlMs: 5000, memoryMib: 512 };

const ratio = (key, most) => ({ key, unit: '', target: { most } });
const getWarmSeconds = (isFirst) => (isFirst ? warmSeconds.first : laterWarmSeconds);
const everyRound = (round) => async (stage) => ({ round: () => round(stage), close: () => {} });

export const expiringCases = [
  writeCase('ttl-create', 'new keys with a ttl, 64 clients', 'create', ['redis']),
  writeCase('ttl-refresh', 'overwrites with a ttl, 64 clients', 'put'),
  writeCase('ttl-count', 'countInWindow, 64 clients', 'count'),
  {
    name: 'ttl-million',
    about: 'memory and restart of one node with 1,000,000 expiring files, relative to plain ones',
    systems: ['doozer'],
    metrics: [
      { key: 'rssMb', unit: 'MB' },
      ratio('memoryRatio', 1.25),
      { key: 'restartMs', unit: 'ms' },
      ratio('restartRatio', 1.25),
    ],
    open: openMillion,
  },
  {
    name: 'ttl-restart',
    about: 'restart of a node of 512 MiB after 100 s of 1,000 short-lived keys a second',
    systems: ['doozer'],
    metrics: [
      { key: 'restartMs', unit: 'ms', target: { most: 3000 } },
      { key: 'cpuMs', unit: 'ms' },
    ],
    open: openChurned,
  },
  {
    name: 'ttl-burst',
    about: "200,000 files expire in the same second, beside another client's puts",
    systems: ['doozer'],
    metrics: [
      { key: 'spreadMs', unit: 'ms', target: { most: 1000 } },
      { key: 'lastGoneMs', unit: 'ms', target: { most: 30_000 } },
      ratio('p99Ratio', 3),
    ],
    rounds: ({ rounds }) => Math.ceil(rounds / 3),
    open: everyRound((stage) => withClient(stage, measureBurst)),
  },
  {
    name: 'ttl-idle',
    about: 'log entries of an idle cluster whose next expiry is a day away',
    systems: ['doozer'],
    metrics: [{ key: 'entriesEachMinute', unit: '', target: { most: 1 } }],
    rounds: () => 1,
    open: everyRound((stage) => withClient(stage, measureIdle)),
  },
];

/** etcd grants a lease for each put. It has no counters, so it overwrites instead. */
function writeCase(name, about, op, otherSystems = []) {
  const metrics = [
    {
      key: 'opsPerS',
      unit: '/s',
      target: [
        { than: 'etcd', least: 3 },
        { than: 'redis', least: 0.5 },
      ],
    },
    { key: 'p99Ms', unit: 'ms' },
    { key: 'nodeUs', unit: 'us' },
    { key: 'clientUs', unit: 'us' },
    ratio('costRatio', 1.25),
  ];
  const open = async (stage) => {
    const cluster = await startCluster(stage);
    const round = cluster.system === 'doozer' ? compareWithPlain : measurePeer;
    return { round: (n) => round(stage, cluster, op, n), close: cluster.end };
  };
  return { name, about, metrics, open, systems: ['doozer', 'etcd', ...otherSystems] };
}

async function measureWrites({ options }, cluster, tool, spec) {
  const common = { addrs: cluster.addresses, clients: 64, keys, size: valueBytes };
  const load = { ...common, ...spec, secs: options.secs };
  const { bins, ...taken } = await runLoad(tool, load, cluster.pids());
  if (taken.errors > 0) throw new Error(`${taken.errors} writes failed: ${taken.firstError}`);
  const toUs = (cores) => (cores / taken.opsPerS) * 1e6;
  return { ...taken, nodeUs: toUs(taken.nodesCores), clientUs: toUs(taken.loadCores) };
}

function measurePeer(stage, cluster, op, round) {
  const spec = {
    op: op === 'count' ? 'put' : op,
    ttlSecs: daySeconds,
    warm: getWarmSeconds(round === 0),
  };
  return measureWrites(stage, cluster, stage.tools[cluster.system], spec);
}

/** Runs the load with and without a `ttl`, in alternating order. Each starts without files. */
async function compareWithPlain(stage, cluster, op, round) {
  const taken = new Map();
  for (const ttlSecs of round % 2 === 0 ? [0, daySeconds] : [daySeconds, 0]) {
    const warm = getWarmSeconds(round === 0 && taken.size === 0);
    const tool = getLoadTool(stage, 'native');
    taken.set(ttlSecs, await measureWrites(stage, cluster, tool, { op, ttlSecs, warm }));
    await using client = await connectTo(...cluster.addresses);
    await client.deleteTree('/bench', { timeoutMs: 60_000 });
  }
  const [plain, expiring] = [taken.get(0), taken.get(daySeconds)];
  return { ...expiring, costRatio: expiring.nodeUs / plain.nodeUs, plain };
}

async function openMillion(stage) {
  const count = Math.ceil(1_000_000 * stage.options.filesPart);
  const clusters = [];
  const close = () => Promise.all(clusters.map((cluster) => cluster.end()));
  try {
    // Each file expires in another millisecond, as keys do that are written one by one.
    for (const toTerms of [undefined, (n) => ({ ttlMs: daySeconds * 1000 + n * 50 })]) {
      clusters.push(await startCluster(stage, { voters: 1 }));
      await writeFiles(stage, clusters.at(-1), { count, size: valueBytes, toTerms });
    }
  } catch (error) {
    await close();
    throw error;
  }
  const round = async (n) => {
    const taken = [];
    for (const index of n % 2 === 0 ? [0, 1] : [1, 0])
      taken[index] = await measureRestart(clusters[index], count);
    const [plain, expiring] = taken;
    const memoryRatio = expiring.rssMb / plain.rssMb;
    return { ...expiring, memoryRatio, restartRatio: expiring.restartMs / plain.restartMs, plain };
  };
  return { round, close };
}

async function measureRestart(cluster, count) {
  await cluster.members[0].kill();
  const beganMs = performance.now();
  await cluster.restart(0);
  await cluster.healthy();
  const restartMs = performance.now() - beganMs;
  await using client = await connectTo(...cluster.addresses);
  const found = (await client.stat('/bench'))?.count;
  if (found !== count) throw new Error(`${found} of ${count} files exist after the restart`);
  await pause(settleMs);
  return { restartMs, ...readMemory(cluster.pids()[0]) };
}

/** The rounds share the node, and each adds a tenth of the load, because the time depends on the age of the last snapshot. */
async function openChurned(stage) {
  const cluster = await startCluster(stage, { voters: 1, via: toNodeMemoryLimit(churn.memoryMib) });
  const round = async (n) => {
    await writeShortLived(cluster, (churn.seconds * stage.options.filesPart) / (n === 0 ? 1 : 10));
    const beganMs = performance.now();
    await cluster.restart(0);
    await cluster.healthy();
    await using client = await connectTo(...cluster.addresses);
    await client.set('/restarted', '');
    return { restartMs: performance.now() - beganMs, cpuMs: readCpuMs(cluster.pids()) };
  };
  return { round, close: cluster.end };
}

/** Kills the node right after the last write. */
async function writeShortLived(cluster, seconds) {
  await using client = await connectTo(...cluster.addresses);
  const terms = { ttlMs: churn.ttlMs, ifAbsent: true, timeoutMs: 60_000 };
  const create = () => client.set(`/bench/${crypto.randomUUID()}`, 'v'.repeat(valueBytes), terms);
  const beganMs = performance.now();
  for (let count = 0; count < seconds * churn.keysPerSecond;) {
    await pause(10);
    const dueCount = Math.floor(((performance.now() - beganMs) / 1000) * churn.keysPerSecond);
    const length = Math.min(dueCount - count, churn.keysPerSecond);
    await Promise.all(Array.from({ length }, create));
    count += length;
  }
  await cluster.members[0].kill();
}

async function withClient(stage, measure) {
  const cluster = await startCluster(stage);
  try {
    await using client = await connectTo(...cluster.addresses);
    return await measure(stage, cluster, client);
  } finally {
    await cluster.end();
  }
}

async function measureBurst(stage, cluster, client) {
  const count = Math.ceil(200_000 * stage.options.filesPart);
  const write = (toTerms) => writeFiles(stage, cluster, { count, size: valueBytes, toTerms });
  const beganMs = Date.now();
  await write(() => ({ ttlMs: daySeconds * 1000 }));
  const dueMs = Date.now() + 2 * (Date.now() - beganMs) + burstLeadMs;
  await write(() => ({ ttlMs: dueMs - Date.now() }));
  const spreadMs = await readSpreadMs(client);
  const spec = { op: 'put', clients: 8, size: 100, keys: 1000, bins: 1, secs: 0, warm: 3 };
  // The files of this load have other names than those that expire.
  const load = startLoad(stage.tools.doozer, { ...spec, grouped: 1, addrs: cluster.addresses });
  await load.measuring;
  if (Date.now() > dueMs - settleMs) throw new Error('the files were written too slowly');
  await pause(dueMs - Date.now());
  const isGone = async () => (await client.stat('/bench')).count === 1;
  await poll('the files to expire', isGone, { timeoutMs: burstTimeoutMs, everyMs: 100 });
  const goneMs = Date.now();
  load.stop();
  const { bins, errors, firstError } = await load.result;
  if (errors > 0) throw new Error(`${errors} puts failed: ${firstError}`);
  const before = summariseBins(bins, (endMs) => endMs <= dueMs);
  const during = summariseBins(bins, (endMs) => endMs > dueMs);
  const p99Ratio = during.p99Ms / before.p99Ms;
  return { spreadMs, lastGoneMs: goneMs - dueMs, p99Ratio, before, during };
}

/** Returns the time between the first and the last expiry. The `lease` of such a file counts ms. */
async function readSpreadMs(client) {
  let [first, last] = [Infinity, 0];
  for await (const { lease } of client.walk('/bench/*'))
    [first, last] = [Math.min(first, lease), Math.max(last, lease)];
  return last - first;
}

async function measureIdle(_stage, _cluster, client) {
  await client.set(benchPath(0), '', { ttlMs: daySeconds * 1000 });
  await pause(settleMs);
  const readIndex = async () => (await client.admin.status()).commitIndex;
  const before = await readIndex();
  await pause(idleMinutes * 60_000);
  return { entriesEachMinute: ((await readIndex()) - before) / idleMinutes };
}
