// How the cost of a put grows with the amount of data and the number of clients. See docs/internals/benchmarks.md.
// Each case varies one dimension and starts a new cluster for every size: one node, except in `growth-members`.
import { join } from 'node:path';
import { buildDataDirectory } from '../folder.mjs';
import { startHelper } from '../helpers.mjs';
import { readMemory } from '../kernel.mjs';
import { fill, runLoad } from '../load.mjs';
import { freeAddress } from '../nodes.mjs';
import { createScratchDirectory } from '../processes.mjs';
import { startCluster } from '../systems/start.mjs';

const sizes = {
  files: [10, 1000, 100_000, 1_000_000, 5_000_000],
  watches: [0, 10, 1000, 10_000, 50_000],
  bytes: [0, 100, 1000, 10_000, 100_000, 1_000_000],
  clients: [1, 10, 100, 1000, 10_000],
  members: [1, 3, 5, 7],
};
const defaults = { files: 10_000, watches: 0, bytes: 100, clients: 64, members: 1 };
/** The server allows 10,000 watches per client. */
const watchesPerClient = 5000;
/** The total size of all values. */
const storedBytesMax = 100_000_000;
const figures = [
  { key: 'putUs', unit: 'us' },
  { key: 'p99Ms', unit: 'ms' },
  { key: 'rssMb', unit: 'MB' },
];

export const growthCases = Object.entries(sizes).map(([dimension, all]) => ({
  name: `growth-${dimension}`,
  about: `CPU time of all nodes per put, p99 and memory of the first node, by the number of ${dimension}`,
  systems: ['doozer'],
  metrics: all.flatMap((size) => figures.map(({ key, unit }) => ({ key: `${size} ${key}`, unit }))),
  rounds: () => 1,
  open: async (stage) => ({
    round: async () => {
      const results = {};
      // A --files-part below 1 skips the largest sizes.
      const largest = Math.max(all[0], all.at(-1) * stage.options.filesPart);
      for (const size of all.filter((each) => each <= largest)) {
        const cost = await measureCost(stage, { ...defaults, [dimension]: size });
        for (const { key } of figures) results[`${size} ${key}`] = cost[key];
      }
      return results;
    },
    close: async () => {},
  }),
}));

async function measureCost(stage, { files: wanted, watches, bytes, clients, members }) {
  const tool = stage.tools.doozer;
  const isPrebuilt = wanted > defaults.files;
  const files = isPrebuilt ? wanted : Math.min(wanted, Math.ceil(storedBytesMax / (bytes + 1)));
  const first = isPrebuilt ? await prebuild(stage, files, bytes) : undefined;
  const cluster = await startCluster(stage, { voters: members, first });
  let watchers = null;
  try {
    const addrs = cluster.addresses;
    const words = { addrs, size: bytes, keys: files, ...(isPrebuilt && { grouped: 1 }) };
    if (!isPrebuilt) await fill(tool, words);
    if (watches > 0) {
      const connections = Math.ceil(watches / watchesPerClient);
      watchers = await startHelper('watchers', [watches, connections, 'own', addrs[0]]);
    }
    const spec = { ...words, op: 'put', clients, secs: stage.options.secs, warm: 4 };
    const { errors, firstError, nodesCores, opsPerS, p99Ms } = await runLoad(
      tool,
      spec,
      cluster.pids(),
    );
    if (errors > 0) throw new Error(`${errors} puts failed: ${firstError}`);
    return {
      putUs: (nodesCores / opsPerS) * 1e6,
      p99Ms,
      rssMb: readMemory(cluster.pids()[0]).rssMb,
    };
  } finally {
    await watchers?.kill();
    await cluster.end();
  }
}

/** Writes a data directory directly, which is faster than filling a running node. */
async function prebuild({ contender }, files, valueBytes) {
  const [address, data] = [await freeAddress(), join(createScratchDirectory(), 'made')];
  const plan = { folder: data, address, files, valueBytes, tail: 0, snapshot: true };
  await buildDataDirectory(plan, contender.stand.checkout);
  return { address, data };
}
