// Keys of 56 bytes with values of 64, on one node: transactions, reads of the history, and how many
// fit into a small pod. The sizes define these cases, so `--files-part` does not scale them.
import { limitRunningProcess, readCpuMs, toNodeMemoryLimit } from '../../kernel.mjs';
import { waitUntilIdle, withCluster } from '../../kubeload.mjs';
import { startCluster, startWithEtcdFlags } from '../../systems/start.mjs';

const keys = 100_000;
const warmKeys = 20_000;
const watches = 2000;
const gets = 20_000;

const shared = { systems: ['doozer', 'etcd'], tool: 'etcd' };
const cost = (key, unit, most) => ({ key, unit, target: { than: 'etcd', most } });
const everyRound = (round) => async (stage) => ({ round: () => round(stage), close: () => {} });
const startOneNode = (stage) => startCluster(stage, { etcd: true, voters: 1 });

export const smallKeyCases = [
  {
    ...shared,
    name: 'etcd-history',
    about: 'CPU time of transactions of 100 puts, resumed watches and gets at past revisions',
    metrics: [
      cost('createUs', 'us', 1.3),
      cost('overwriteUs', 'us', 1.3),
      cost('resumeMs', 'ms', 0.5),
      cost('pastGetUs', 'us', 1),
    ],
    open: everyRound((stage) => withCluster(stage, startOneNode, measureHistory)),
  },
  podCase(256, 100_000),
  podCase(512, 500_000),
];

async function measureHistory({ cluster, kubeload }) {
  const readCpu = () => readCpuMs(cluster.pids());
  /** Writes leave work behind, such as a snapshot, which counts for them and not for the next step. */
  const write = async (command, flags) => {
    const before = readCpu();
    const { revision, keys: written } = await kubeload(command, flags);
    if (written !== flags.keys) throw new Error(`${written} of ${flags.keys} keys were written`);
    await waitUntilIdle(cluster);
    return { revision, us: ((readCpu() - before) * 1000) / written };
  };
  const readMs = async (command, flags) => {
    const before = readCpu();
    await kubeload(command, flags);
    return readCpu() - before;
  };
  await write('puts', { from: keys, keys: warmKeys });
  const created = await write('puts', { keys });
  const overwritten = await write('puts', { keys });
  await write('marks', { keys: watches });
  const resumeMs = await readMs('resume', { ops: watches, since: created.revision + 1 });
  const pastGets = { keys, ops: gets, since: created.revision };
  await kubeload('past-gets', { ...pastGets, ops: gets / 2 });
  const pastGetUs = ((await readMs('past-gets', pastGets)) * 1000) / gets;
  return { createUs: created.us, overwriteUs: overwritten.us, resumeMs, pastGetUs };
}

/** The fill stops at twice the target. etcd has no memory quota, so it may die instead of refusing. */
function podCase(limitMib, least) {
  const start = (stage) =>
    startWithEtcdFlags(stage, {
      voters: 1,
      via: toNodeMemoryLimit(limitMib),
      // V8 chooses this heap in any container of up to 512 MiB.
      nodeArgs: ['--max-old-space-size=256', '--max-semi-space-size=1'],
    });
  const fill = async ({ contender }, { cluster, kubeload }) => {
    // Node's allowance for untouched memory would give etcd over 500 MiB more.
    if (contender.system === 'etcd') limitRunningProcess(cluster.pids()[0], limitMib);
    const filled = await kubeload('puts', { keys: 2 * least });
    const [node] = cluster.members;
    const isOutOfMemory = contender.system === 'etcd' && !node.isRunning;
    if (filled.unresponsive > 0 && !isOutOfMemory)
      throw new Error(`no response after ${filled.keys} keys:\n${node.tail()}`);
    return { accepted: filled.keys };
  };
  return {
    ...shared,
    name: `etcd-pod-${limitMib}`,
    about: `the small keys that default settings accept in ${limitMib} MiB of memory`,
    metrics: [{ key: 'accepted', unit: 'keys', target: { least } }],
    open: everyRound((stage) => withCluster(stage, start, (running) => fill(stage, running))),
  };
}
