// The memory and CPU time that HTTP watches cost a node: while idle, and while a file that all of them watch changes
// once a second. See docs/internals/benchmarks.md.
import { join } from 'node:path';
import { pause } from '../../lib/rig.mjs';
import { readFinalOutput, startHelper } from '../helpers.mjs';
import { readMemory, startCpuMeter } from '../kernel.mjs';
import { connectTo, freeAddress, startNode, waitUntilServing } from '../nodes.mjs';
import { createScratchDirectory } from '../processes.mjs';
import { getLaunchOptions } from '../systems/start.mjs';

const watchCount = 10_000;
const settleMs = 5000;
const changeEveryMs = 1000;

export const httpWatchesCase = {
  name: 'http-watches',
  about: 'a node without watches, with 10,000 idle HTTP watches, and with one change a second',
  systems: ['doozer'],
  metrics: [
    ...['without', 'idle', 'changing'].flatMap((phase) => [
      { key: `${phase}Core`, unit: '%' },
      { key: `${phase}RssMb`, unit: 'MB' },
    ]),
    { key: 'p50Ms', unit: 'ms' },
    { key: 'p99Ms', unit: 'ms' },
  ],
  // A second round would start with the memory that the first one left behind.
  rounds: () => 1,
  open: async (stage) => {
    const nodes = [];
    return {
      round: () => measure(stage, nodes),
      close: () => Promise.all(nodes.map((node) => node.kill())),
    };
  },
};

async function measure({ contender, options }, nodes) {
  const folder = createScratchDirectory();
  const start = async (args) => {
    const address = await freeAddress();
    const data = join(folder, address);
    const node = startNode({ ...getLaunchOptions(contender), folder, address, data, args });
    nodes.push(node);
    await waitUntilServing(node, address);
    return node;
  };
  const node = await start([]);
  // The writer uses a second node, because the watches may take all connections of the first.
  const client = await connectTo((await start(['-a', node.address])).address);
  const figures = { errors: 0 };
  const sample = async (phase) => {
    const cores = startCpuMeter([node.pid]);
    await pause(4 * options.secs * 1000);
    figures[`${phase}Core`] = cores()[0] * 100;
    figures[`${phase}RssMb`] = readMemory(node.pid).rssMb;
  };
  let timer;
  try {
    await pause(settleMs);
    await sample('without');
    const watches = Math.ceil(watchCount * options.filesPart);
    const watchers = await startHelper('http-watchers', [watches, '/watched/*', node.address]);
    await pause(settleMs);
    await sample('idle');
    timer = setInterval(() => {
      const sentMs = performance.timeOrigin + performance.now();
      client.set('/watched/file', String(sentMs)).catch((error) => {
        figures.errors += 1;
        figures.firstError ??= error.message;
      });
    }, changeEveryMs);
    await sample('changing');
    clearInterval(timer);
    await pause(settleMs);
    return { ...figures, ...JSON.parse((await readFinalOutput(watchers)).split('\n').at(-1)) };
  } finally {
    clearInterval(timer);
    await client.close();
  }
}
