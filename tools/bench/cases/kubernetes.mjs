// The data and requests of a large Kubernetes cluster: 150,000 pods of 4 to 8 KiB and 500,000 small
// objects, compare-and-swap writes, and three clients that watch everything.
import { createScratchDirectory, remove, runForOutput } from '../processes.mjs';
import { startCluster } from '../systems/start.mjs';
import { buildGo } from '../toolchain.mjs';

const [pods, smallObjects] = [150_000, 500_000];
const writesPerSecond = 1000;
const loadSecondsMin = 75;
const compactionSeconds = 35;
/** The writes that a returning member has missed. */
const missedWrites = 20_000;
/** The case `kube-history` can report at most this much. */
const historySecondsMax = 620;
/** The setting of kubeadm. */
const etcdArgs = ['--snapshot-count', '10000'];

const cost = (key, unit, most = 1) => ({ key, unit, target: { than: 'etcd', most } });

export const kubernetesCases = [
  createCase({
    name: 'kube-node',
    about: 'one node with 1.1 GiB of Kubernetes objects, at 1,000 writes per second',
    metrics: [
      cost('anonymousMb', 'MB', 1.3),
      cost('diskBytesPerByte', 'x'),
      cost('loadCpu', 's', 0.7),
      cost('p99Ms', 'ms'),
      cost('listCpu', 's', 0.5),
      cost('restart', 's'),
    ],
    measure: measureNode,
  }),
  createCase({
    name: 'kube-cluster',
    about: 'three nodes with half of that data, at 500 writes per second',
    metrics: [cost('p99Ms', 'ms'), cost('returningMember', 's'), cost('newMember', 's')],
    voters: 3,
    scale: 0.5,
    measure: measureCluster,
  }),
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

const paced = (rate, { secs }) => ({
  rate,
  secs: Math.max(loadSecondsMin, secs),
  compact: compactionSeconds,
});

async function measureNode({ cluster, kubeload, options }) {
  const load = await kubeload('churn', paced(writesPerSecond, options));
  const list = await kubeload('lists', { n: 1, page: 10_000 });
  await cluster.restart(0);
  return {
    anonymousMb: load.anon_mb,
    diskBytesPerByte: load.device_per_byte,
    loadCpu: load.cpu_s,
    p99Ms: load.write_p99,
    listCpu: list.cpu_s,
    restart: await timeUntilServing(kubeload, 0),
  };
}

async function measureCluster({ cluster, kubeload, options }) {
  const load = await kubeload('churn', paced(writesPerSecond / 2, options));
  const leader = await cluster.leader();
  const follower = (leader + 1) % cluster.members.length;
  await cluster.members[follower].kill();
  await kubeload('churn', unpaced(missedWrites), [leader]);
  await cluster.restart(follower);
  const returningMember = await timeUntilServing(kubeload, follower);
  await cluster.addMember();
  const newMember = await timeUntilServing(kubeload, cluster.members.length - 1);
  return { p99Ms: load.write_p99, returningMember, newMember };
}

/** Returns the seconds from the start of a member's process to its first linearizable read. */
const timeUntilServing = async (kubeload, index) =>
  (await kubeload('ready', { secs: 300 }, [index])).secs;

/** Each round fills a cluster of its own, so that only one contender's data is in memory. */
function createCase({ voters = 1, scale = 1, measure, ...description }) {
  const open = async (stage) => {
    const { options } = stage;
    const program = await buildGo(stage.scratch, 'kubeload', true);
    const part = scale * options.filesPart;
    const size = { pods: Math.ceil(pods * part), small: Math.ceil(smallObjects * part) };
    const round = async () => {
      const scratch = createScratchDirectory();
      const cluster = await startCluster({ ...stage, scratch }, { etcd: true, etcdArgs, voters });
      const kubeload = (command, flags, indexes = [...cluster.members.keys()]) =>
        runKubeload(program, command, {
          e: indexes.map((index) => cluster.etcdAddresses[index]),
          pids: indexes.map((index) => cluster.members[index].pid),
          ...size,
          ...flags,
        });
      try {
        const filled = await kubeload('fill', {});
        if (filled.refused > 0) throw new Error(`data was refused after ${filled.stored_mb} MiB`);
        return await measure({ cluster, kubeload, options, size, filled });
      } finally {
        await cluster.end();
        remove(scratch);
      }
    };
    return { round, close: () => {} };
  };
  return { systems: ['doozer', 'etcd'], tool: 'etcd', ...description, open };
}

/** @throws if a request failed or a watch missed an event. */
async function runKubeload(program, command, flags) {
  const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
  const line = await runForOutput(program, [command, ...args]);
  if (/(_errors|_missing|_broken)=[1-9]/.test(line)) throw new Error(`${command} failed: ${line}`);
  const pairs = line
    .trim()
    .split(' ')
    .map((pair) => pair.split('='));
  return Object.fromEntries(pairs.map(([name, value]) => [name, Number(value)]));
}
