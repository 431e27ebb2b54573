// Reads all files of a directory: doozer's client library against etcd's Go client.
import { fileURLToPath } from 'node:url';
import { writeFiles } from '../files.mjs';
import { readCpuMs } from '../kernel.mjs';
import { startLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';
import { valueBytes } from './traffic.mjs';

/** Each round reads this many files to warm up, and then measures as many. */
const filesPerRound = 400_000;

export const walkCases = [walkCase(10_000, 0.8), walkCase(100_000, 1)];

function walkCase(files, most) {
  return {
    name: `walk-${files}`,
    about: `read ${files.toLocaleString('en')} files: CPU time of the nodes and of the client`,
    systems: ['doozer', 'etcd'],
    metrics: [
      { key: 'nodeMs', unit: 'ms', target: { than: 'etcd', most } },
      { key: 'clientMs', unit: 'ms', target: { than: 'etcd', most: 2 } },
      { key: 'tookMs', unit: 'ms' },
    ],
    open: async (stage) => {
      const count = Math.ceil(files * stage.options.filesPart);
      const cluster = await startCluster(stage);
      await writeFiles(stage, cluster, { count, size: valueBytes });
      const spec = { op: 'walk', keys: count, size: valueBytes, depth: filesPerRound / files };
      return { round: () => measure(selectTool(stage), cluster, spec), close: cluster.end };
    },
  };
}

function selectTool({ contender, tools }) {
  if (contender.system === 'etcd') return tools.etcd;
  const program = fileURLToPath(new URL('../programs/walk-load.mjs', import.meta.url));
  return {
    command: process.execPath,
    words: [program],
    env: { BENCH_CHECKOUT: contender.stand.checkout },
  };
}

async function measure(tool, cluster, spec) {
  const load = startLoad(tool, { ...spec, addrs: cluster.addresses[0] });
  await load.measuring;
  const beforeMs = readCpuMs(cluster.pids());
  await load.measured;
  const nodeMs = (readCpuMs(cluster.pids()) - beforeMs) / spec.depth;
  const { seconds, cpuSeconds } = await load.result;
  const perWalk = (total) => (total * 1000) / spec.depth;
  return { nodeMs, clientMs: perWalk(cpuSeconds), tookMs: perWalk(seconds) };
}
