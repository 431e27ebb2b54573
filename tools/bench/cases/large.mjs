// Measures nodes with many files: startup, attaching a new node, and the cost of a put.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { pause, poll } from '../../lib/rig.mjs';
import { benchFileBody, benchFilePath, buildDataDirectory } from '../folder.mjs';
import { readMemory } from '../kernel.mjs';
import { runLoad } from '../load.mjs';
import { connectTo, freeAddress, startNode, waitUntilServing } from '../nodes.mjs';
import { createScratchDirectory, remove } from '../processes.mjs';
import { getLaunchOptions, startCluster } from '../systems/start.mjs';

const valueBytes = 100;
const settleMs = 5000;
const systems = ['doozer'];
const start = { key: 'startMs', unit: 'ms' };
const memory = { key: 'rssMb', unit: 'MB' };
const peakMemory = { key: 'hwmMb', unit: 'MB' };

export const largeCases = [
  startupCase('million', 'startup of a single node with 1,000,000 files in a snapshot', {
    ...{ files: 1_000_000, tail: 5000, snapshot: true },
    metrics: [
      { ...start, target: { most: 6000 } },
      { ...memory, target: { most: 500 } },
      peakMemory,
    ],
  }),
  startupCase(
    'open-log',
    'startup of a single node with 300,000 files in the log and no snapshot',
    {
      ...{ files: 300_000, tail: 0, snapshot: false, metrics: [start, memory, peakMemory] },
    },
  ),
  startupCase(
    'open-tail',
    'startup of a single node with 1,000,000 files and 270,000 writes after the snapshot',
    {
      ...{ files: 1_000_000, tail: 270_000, snapshot: true, metrics: [start, memory, peakMemory] },
    },
  ),
  {
    name: 'attach-500k',
    about: 'an empty node attached to 500,000 files',
    systems,
    metrics: [
      { key: 'votesMs', unit: 'ms' },
      { key: 'servesMs', unit: 'ms' },
    ],
    open: openAttach,
  },
  {
    name: 'growth',
    about: 'cost of a put with 1,000,000 files relative to 10,000, 64 clients',
    systems,
    metrics: [
      { key: 'costRatio', unit: '', target: { most: 1.3 } },
      { key: 'timeRatio', unit: '' },
      { key: 'rssMb', unit: 'MB' },
    ],
    open: openGrowth,
  },
];

const scaled = (files, { filesPart }) => Math.max(1, Math.round(files * filesPart));

/** Builds a template data directory from `plan`. Each use works on a copy. */
export async function buildDataTemplate({ contender, options }, plan) {
  const scratch = createScratchDirectory();
  const address = await freeAddress();
  const files = scaled(plan.files, options);
  const tail = scaled(plan.tail, options);
  const template = join(scratch, 'made');
  const { checkout } = contender.stand;
  await buildDataDirectory(
    { snapshot: true, ...plan, files, tail, folder: template, address, valueBytes },
    checkout,
  );
  return {
    ...{ address, files, scratch },
    copy: (name) => {
      const folder = join(scratch, name);
      remove(folder);
      cpSync(template, folder, { recursive: true });
      return folder;
    },
    remove: () => remove(scratch),
  };
}

function startupCase(name, about, { metrics, ...plan }) {
  const open = async (stage) => {
    const template = await buildDataTemplate(stage, plan);
    return {
      round: () => measureStartup(stage, template),
      close: async () => template.remove(),
    };
  };
  return { name, about, systems, metrics, open };
}

/** Measures from process start to the first successful get. */
async function measureStartup({ contender }, { address, copy, files, scratch }) {
  const data = copy('open');
  const beganMs = performance.now();
  const node = startNode({ ...getLaunchOptions(contender), folder: scratch, address, data });
  try {
    await waitUntilServing(node, address);
    const client = await connectTo(address);
    const found = await client.get(benchFilePath(files - 1));
    const startMs = performance.now() - beganMs;
    await client.close();
    if (found?.body.length !== benchFileBody(0, valueBytes).length) {
      throw new Error('the last file is missing');
    }
    await pause(settleMs);
    return { startMs, ...readMemory(node.pid) };
  } finally {
    await node.end();
  }
}

async function openAttach(stage) {
  const template = await buildDataTemplate(stage, { files: 500_000, tail: 1000 });
  return {
    round: async (n) => {
      const common = { folder: template.scratch, ...getLaunchOptions(stage.contender) };
      const first = startNode({
        ...common,
        address: template.address,
        data: template.copy('first'),
      });
      let second = null;
      try {
        await waitUntilServing(first, template.address);
        const client = await connectTo(template.address);
        await client.set('/ctl/cal/1', '');
        const address = await freeAddress();
        const beganMs = performance.now();
        const data = join(template.scratch, `attached-${n}`);
        second = startNode({ ...common, address, data, args: ['-a', template.address] });
        await poll('the node to become a voter', async () => {
          return ((await client.get('/ctl/cal/1'))?.body.length ?? 0) > 0;
        });
        const votesMs = performance.now() - beganMs;
        await waitUntilServing(second, address);
        const own = await connectTo(address);
        const found = await own.get(benchFilePath(template.files - 1));
        const servesMs = performance.now() - beganMs;
        await Promise.all([client.close(), own.close()]);
        if (found === null) throw new Error('the last file is missing');
        return { votesMs, servesMs, rssMb: readMemory(second.pid).rssMb };
      } finally {
        await Promise.all([first.end(), second?.end()]);
        remove(join(template.scratch, `attached-${n}`));
      }
    },
    close: async () => template.remove(),
  };
}

/** Starts three voters preloaded with the files of `plan`. */
export async function startLarge(stage, plan, more = {}) {
  const template = await buildDataTemplate(stage, plan);
  try {
    const first = { address: template.address, data: template.copy('first') };
    const cluster = await startCluster(stage, { ...more, first });
    const end = async () => {
      await cluster.end();
      template.remove();
    };
    return { ...cluster, files: template.files, end };
  } catch (error) {
    template.remove();
    throw error;
  }
}

/**
 * Starts a small and a large cluster of the same build, and alternates random writes between them.
 */
async function openGrowth(stage) {
  const small = await startLarge(stage, { files: 10_000, tail: 0 });
  const large = await startLarge(stage, { files: 1_000_000, tail: 0 }).catch(async (error) => {
    await small.end();
    throw error;
  });
  const { options, tools } = stage;
  const costOn = async (cluster, warm) => {
    const words = { op: 'put', clients: 64, size: valueBytes, grouped: 1, keys: cluster.files };
    const spec = { ...words, addrs: cluster.addresses, secs: options.secs, warm };
    const { bins, ...taken } = await runLoad(tools.doozer, spec, cluster.pids());
    return { ...taken, nodeUs: (taken.nodesCores / taken.opsPerS) * 1e6 };
  };
  return {
    round: async (n) => {
      const order = n % 2 === 0 ? [small, large] : [large, small];
      const taken = new Map();
      for (const cluster of order) {
        // The first round needs a longer warm-up.
        taken.set(cluster, await costOn(cluster, n === 0 ? 8 : 2));
      }
      const [few, many] = [taken.get(small), taken.get(large)];
      const rssMb = Math.max(...large.pids().map((pid) => readMemory(pid).rssMb));
      const costRatio = many.nodeUs / few.nodeUs;
      return { costRatio, timeRatio: few.opsPerS / many.opsPerS, rssMb, few, many };
    },
    close: async () => {
      await Promise.all([small.end(), large.end()]);
    },
  };
}
