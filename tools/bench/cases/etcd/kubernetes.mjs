// The data and requests of a large Kubernetes cluster: 150,000 pods of 4 to 8 KiB and 500,000 small
// objects, compare-and-swap writes, and three clients that watch everything.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { flushAndReadDeviceBytes, readCpuMs, readReadCalls } from '../../kernel.mjs';
import { waitUntilIdle, withCluster } from '../../kubeload.mjs';
import { findRestoreTool } from '../../systems/etcd.mjs';
import { startCluster, startWithEtcdFlags } from '../../systems/start.mjs';

const [pods, smallObjects] = [150_000, 500_000];
const writesPerSecond = 1000;
const loadSecondsMin = 75;
/** Three nodes that share two cores compile their code for about this long. */
const warmSeconds = 30;
const compactionSeconds = 35;
/** The writes that a returning member has missed, unless there are few pods. */
const missedWritesMax = 20_000;
/** The case `kube-history` can report at most this much. */
const historySecondsMax = 620;
/** The setting of kubeadm. */
const etcdArgs = ['--snapshot-count', '10000'];

const cost = (key, unit, most = 1) => ({ key, unit, target: { than: 'etcd', most } });

const paceMetrics = [
  { key: 'writesPerS', unit: '/s' },
  { key: 'p50Ms', unit: 'ms' },
  cost('p99Ms', 'ms'),
];

const laterMetrics = [{ key: 'laterP50Ms', unit: 'ms' }, cost('laterP99Ms', 'ms')];

const memberMetrics = [
  cost('returningMember', 's'),
  cost('newMember', 's'),
  { key: 'returningPort', unit: 's' },
  { key: 'newPort', unit: 's' },
  cost('senderReads', 'calls'),
];

export const kubernetesCases = [
  {
    name: 'kube-fill',
    about: 'storing 1.1 GiB of Kubernetes objects on one new node, from 128 clients',
    systems: ['doozer', 'etcd'],
    tool: 'etcd',
    metrics: [cost('deviceMb', 'MB', 1.1), cost('fill', 's'), { key: 'fillCpu', unit: 's' }],
    open: async (stage) => ({
      round: () => withEmptyCluster(stage, {}, measureFill),
      close: () => {},
    }),
  },
  createCase({
    name: 'kube-node',
    about: 'one node with 1.1 GiB of Kubernetes objects, at 1,000 writes per second',
    metrics: [
      cost('anonymousMb', 'MB', 0.8),
      cost('diskBytesPerByte', 'x'),
      cost('loadCpu', 's', 0.7),
      ...paceMetrics,
      cost('listCpu', 's', 0.5),
      cost('restart', 's'),
    ],
    measure: measureNode,
  }),
  {
    name: 'kube-restart',
    about: 'restarts of one node with that data, each after 20,000 more writes',
    systems: ['doozer', 'etcd'],
    tool: 'etcd',
    metrics: [cost('restart', 's')],
    open: openRestarts,
  },
  createCase({
    name: 'kube-cluster',
    about: 'three nodes with half of that data, at 500 writes per second',
    metrics: [...paceMetrics, ...laterMetrics, ...memberMetrics],
    voters: 3,
    scale: 0.5,
    measure: measureCluster,
  }),
  createCase({
    name: 'kube-members',
    about: 'a returning and a new member of that cluster, without the load before',
    metrics: memberMetrics,
    voters: 3,
    scale: 0.5,
    measure: measureMembers,
  }),
  {
    name: 'kube-first-start',
    about: "one node's first start on an etcd snapshot of that data",
    systems: ['doozer', 'etcd'],
    tool: 'etcd',
    metrics: [cost('firstStart', 's', 2)],
    open: openFirstStart,
  },
  createCase({
    name: 'kube-capacity',
    about: 'the data at which default settings refuse more, when only the pods grow',
    metrics: [{ key: 'storedMb', unit: 'MB', target: { least: 2048 } }],
    measure: async ({ filled, size, kubeload }) => {
      const more = await kubeload('fill', {
        'from-small': size.small,
        'from-pod': size.pods,
        pods: 20 * size.pods,
      });
      return { storedMb: filled.stored_mb + more.stored_mb };
    },
  }),
  createCase({
    name: 'kube-history',
    about: 'the history that default settings keep, in seconds of 1,000 writes',
    // etcd keeps all history, until its quota stops the writes.
    systems: ['doozer'],
    metrics: [{ key: 'history', unit: 's', target: { least: 600 } }],
    measure: async ({ kubeload, options }) => {
      const writes = Math.ceil(historySecondsMax * writesPerSecond * options.filesPart);
      const load = await kubeload('churn', unpaced(writes));
      return { history: load.history_writes / writesPerSecond };
    },
  }),
];

const unpaced = (writes) => ({ writes, rate: 20_000, secs: 3600, compact: 0, list: 0, n: 1 });

const paced = (rate, { pacePart, secs }, part = 1) => ({
  rate: Math.ceil(rate * pacePart),
  secs: Math.ceil(Math.max(loadSecondsMin * Math.min(1, part), secs)),
  compact: compactionSeconds,
});

const toPaceFigures = (load, { rate, secs }) => ({
  offeredPerS: rate,
  writesPerS: load.writes / secs,
  p50Ms: load.write_p50,
  p99Ms: load.write_p99,
});

/** The device's bytes and the CPU time include the work that follows the fill. */
async function measureFill({ cluster, kubeload, scratch }) {
  await waitUntilIdle(cluster);
  const [bytesBefore, cpuMsBefore] = [flushAndReadDeviceBytes(scratch), readCpuMs(cluster.pids())];
  const { secs } = await fill(kubeload);
  await waitUntilIdle(cluster);
  return {
    deviceMb: (flushAndReadDeviceBytes(scratch) - bytesBefore) / 1e6,
    fill: secs,
    fillCpu: (readCpuMs(cluster.pids()) - cpuMsBefore) / 1000,
  };
}

async function measureNode({ cluster, kubeload, options }) {
  const pace = paced(writesPerSecond, options);
  const load = await kubeload('churn', pace);
  const list = await kubeload('lists', { n: 1, page: 10_000 });
  await cluster.restart(0);
  return {
    anonymousMb: load.anon_mb,
    diskBytesPerByte: load.device_per_byte,
    loadCpu: load.cpu_s,
    ...toPaceFigures(load, pace),
    listCpu: list.cpu_s,
    restart: await timeUntilServing(kubeload, 0),
  };
}

async function measureCluster({ cluster, kubeload, options, size }) {
  const pace = paced(writesPerSecond / 2, options, options.filesPart);
  const load = await kubeload('churn', pace);
  await kubeload('churn', { ...pace, secs: warmSeconds });
  const later = await kubeload('churn', pace);
  return {
    ...toPaceFigures(load, pace),
    laterP50Ms: later.write_p50,
    laterP99Ms: later.write_p99,
    ...(await measureMembers({ cluster, kubeload, size })),
  };
}

async function measureMembers({ cluster, kubeload, size }) {
  await waitUntilIdle(cluster);
  const leader = await cluster.leader();
  const follower = (leader + 1) % cluster.members.length;
  await cluster.members[follower].kill();
  await kubeload('churn', unpaced(Math.min(missedWritesMax, 2 * size.pods)), [leader]);
  await cluster.restart(follower);
  const [returningMember, returningPort] = await timeMemberStart(cluster, kubeload, follower);
  await waitUntilIdle(cluster);
  const senders = cluster.pids();
  await cluster.addMember();
  const readsBefore = readReadCalls(senders);
  const [newMember, newPort] = await timeMemberStart(cluster, kubeload, cluster.members.length - 1);
  const senderReads = readReadCalls(senders) - readsBefore;
  return { returningMember, returningPort, newMember, newPort, senderReads };
}

/**
 * Returns the seconds until a member can do a linearizable read, and until its client port serves one.
 * etcd serves that port only after it has applied a proposal of its own. If a snapshot covers the
 * proposal, etcd repeats it after 7 s. Its metrics port does not wait for that.
 */
async function timeMemberStart(cluster, kubeload, index) {
  const health = cluster.metricsAddresses?.[index];
  const early = health === undefined ? null : await timeUntilServing(kubeload, index, { health });
  const port = await timeUntilServing(kubeload, index);
  return [early ?? port, port];
}

/** Returns the seconds from the start of a member's process to its first linearizable read. */
const timeUntilServing = async (kubeload, index, flags = {}) =>
  (await kubeload('ready', { secs: 300, ...flags }, [index])).secs;

function toSize(part) {
  return { pods: Math.ceil(pods * part), small: Math.ceil(smallObjects * part) };
}

/** Calls `use` with a new cluster, and with a `kubeload` that knows the size of the data. */
function withEmptyCluster(stage, { voters = 1, scale = 1 }, use) {
  const { options, scratch } = stage;
  const size = toSize(scale * options.filesPart);
  const start = (own) => startCluster(own, { etcd: true, etcdArgs, voters });
  return withCluster(stage, start, ({ cluster, kubeload: run }) => {
    const kubeload = (command, flags, indexes) => run(command, { ...size, ...flags }, indexes);
    return use({ cluster, kubeload, options, scratch, size });
  });
}

async function fill(kubeload) {
  const filled = await kubeload('fill', {});
  if (filled.refused > 0) throw new Error(`data was refused after ${filled.stored_mb} MiB`);
  return filled;
}

/** Calls `use` with a new cluster that holds the data. */
const withFilledCluster = (stage, plan, use) =>
  withEmptyCluster(stage, plan, async (running) =>
    use({ ...running, filled: await fill(running.kubeload) }),
  );

function createCase({ voters, scale, measure, ...description }) {
  const open = async (stage) => ({
    round: () => withFilledCluster(stage, { voters, scale }, measure),
    close: () => {},
  });
  return { systems: ['doozer', 'etcd'], tool: 'etcd', ...description, open };
}

/** The rounds share one node, so that the kills fall at different times since its last snapshot. */
function openRestarts(stage) {
  return new Promise((resolve, reject) => {
    const ended = withFilledCluster(stage, {}, ({ cluster, kubeload }) => {
      const round = async () => {
        await kubeload('churn', unpaced(missedWritesMax));
        await cluster.restart(0);
        const restart = await timeUntilServing(kubeload, 0);
        await waitUntilIdle(cluster);
        return { restart };
      };
      return new Promise((end) => resolve({ round, close: () => Promise.all([end(), ended]) }));
    });
    ended.catch(reject);
  });
}

/** All contenders start on the same snapshot, which etcd has saved. */
async function openFirstStart(stage) {
  const { options, scratch } = stage;
  if (options.etcd === null) throw new Error('this case needs --etcd');
  const restore = { tool: findRestoreTool(options.etcd), file: join(scratch, 'kubernetes.db') };
  const etcd = { ...stage, contender: { name: 'etcd', system: 'etcd' } };
  if (!existsSync(restore.file)) {
    await withFilledCluster(etcd, {}, ({ cluster }) =>
      cluster.etcdctl('snapshot', 'save', restore.file),
    );
  }
  const start = (own) => startWithEtcdFlags(own, { voters: 1, args: etcdArgs, restore });
  const measure = async ({ kubeload }) => {
    const firstStart = await timeUntilServing(kubeload, 0);
    const { items } = await kubeload('lists', { n: 1, page: 10_000 });
    const expected = toSize(options.filesPart).pods;
    if (items !== expected) throw new Error(`the node has ${items} of ${expected} pods`);
    return { firstStart };
  };
  return { round: () => withCluster(stage, start, measure), close: () => {} };
}
