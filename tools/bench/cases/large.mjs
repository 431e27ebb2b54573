// Measures nodes with many files: startup, attaching a new node, and the cost of a put.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { bodyOf, makeFolder, pathOf } from '../folder.mjs';
import { memoryOf } from '../kernel.mjs';
import { runLoad } from '../load.mjs';
import { answers, connectTo, freeAddress, pause, startNode, until } from '../nodes.mjs';
import { remove, scratchFolder } from '../processes.mjs';
import { launchOf, startCluster } from '../systems/start.mjs';

const valueBytes = 100;
const settleMs = 5000;
const systems = ['doozer'];
const start = { key: 'startMs', unit: 'ms' };
const memory = { key: 'rssMb', unit: 'MB' };
const most = { key: 'hwmMb', unit: 'MB' };

export const largeCases = [
  opening('million', 'startup of a single node with 1,000,000 files in a snapshot', {
    ...{ files: 1_000_000, tail: 5000, snapshot: true },
    metrics: [{ ...start, target: { most: 6000 } }, { ...memory, target: { most: 500 } }, most],
  }),
  opening('open-log', 'the same with 300,000 files in the log and no snapshot', {
    ...{ files: 300_000, tail: 0, snapshot: false, metrics: [start, memory, most] },
  }),
  opening('open-tail', 'the same with 1,000,000 files and 270,000 writes after the snapshot', {
    ...{ files: 1_000_000, tail: 270_000, snapshot: true, metrics: [start, memory, most] },
  }),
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
export async function madeFolder({ contender, options }, plan) {
  const scratch = scratchFolder();
  const address = await freeAddress();
  const files = scaled(plan.files, options);
  const tail = scaled(plan.tail, options);
  const made = join(scratch, 'made');
  const { dist } = contender.stand;
  await makeFolder(
    { snapshot: true, ...plan, files, tail, folder: made, address, valueBytes },
    dist,
  );
  return {
    ...{ address, files, scratch },
    copy: (name) => {
      const folder = join(scratch, name);
      remove(folder);
      cpSync(made, folder, { recursive: true });
      return folder;
    },
    remove: () => remove(scratch),
  };
}

function opening(name, about, { metrics, ...plan }) {
  const open = async (stage) => {
    const made = await madeFolder(stage, plan);
    return {
      round: () => openOnce(stage, made),
      close: async () => made.remove(),
    };
  };
  return { name, about, systems, metrics, open };
}

/** Measures from process start to the first successful get. */
async function openOnce({ contender }, { address, copy, files, scratch }) {
  const data = copy('open');
  const beganMs = performance.now();
  const node = startNode({ ...launchOf(contender), folder: scratch, address, data });
  try {
    await answers(node, address);
    const client = await connectTo(address);
    const found = await client.get(pathOf(files - 1));
    const startMs = performance.now() - beganMs;
    await client.close();
    if (found?.body.length !== bodyOf(0, valueBytes).length) {
      throw new Error('the last file is missing');
    }
    await pause(settleMs);
    return { startMs, ...memoryOf(node.pid) };
  } finally {
    await node.end();
  }
}

async function openAttach(stage) {
  const made = await madeFolder(stage, { files: 500_000, tail: 1000 });
  return {
    round: async (n) => {
      const common = { folder: made.scratch, ...launchOf(stage.contender) };
      const first = startNode({ ...common, address: made.address, data: made.copy('first') });
      let second = null;
      try {
        await answers(first, made.address);
        const client = await connectTo(made.address);
        await client.set('/ctl/cal/1', '', -1);
        const address = await freeAddress();
        const beganMs = performance.now();
        const data = join(made.scratch, `attached-${n}`);
        second = startNode({ ...common, address, data, args: ['-a', made.address] });
        await until('the node did not become a voter', async () => {
          return ((await client.get('/ctl/cal/1'))?.body.length ?? 0) > 0;
        });
        const votesMs = performance.now() - beganMs;
        await answers(second, address);
        const own = await connectTo(address);
        const found = await own.get(pathOf(made.files - 1));
        const servesMs = performance.now() - beganMs;
        await Promise.all([client.close(), own.close()]);
        if (found === null) throw new Error('the last file is missing');
        return { votesMs, servesMs, rssMb: memoryOf(second.pid).rssMb };
      } finally {
        await Promise.all([first.end(), second?.end()]);
        remove(join(made.scratch, `attached-${n}`));
      }
    },
    close: async () => made.remove(),
  };
}

/** Starts three voters preloaded with the files of `plan`. */
export async function startLarge(stage, plan, more = {}) {
  const made = await madeFolder(stage, plan);
  try {
    const first = { address: made.address, data: made.copy('first') };
    const cluster = await startCluster(stage, { ...more, first });
    const end = async () => {
      await cluster.end();
      made.remove();
    };
    return { ...cluster, files: made.files, end };
  } catch (error) {
    made.remove();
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
      const rssMb = Math.max(...large.pids().map((pid) => memoryOf(pid).rssMb));
      const costRatio = many.nodeUs / few.nodeUs;
      return { costRatio, timeRatio: few.opsPerS / many.opsPerS, rssMb, few, many };
    },
    close: async () => {
      await Promise.all([small.end(), large.end()]);
    },
  };
}
