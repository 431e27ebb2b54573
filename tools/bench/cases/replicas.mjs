// Measures what replicas cost the leader at a steady put rate, and the throughput that they add.
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pause, poll } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { dedicateCore, readCpuSeconds, readMemory, startCpuMeter, sum } from '../kernel.mjs';
import { runLoad } from '../load.mjs';
import { connectTo, freeAddress, startNode, waitUntilServing } from '../nodes.mjs';
import { createScratchDirectory, remove } from '../processes.mjs';
import { quantile } from '../statistics.mjs';
import { getLaunchOptions, startCluster } from '../systems/start.mjs';
import { getLoadTool } from './traffic.mjs';

const putsEachSecond = 1000;
const files = 1000;
const valueBytes = 256;
const settleMs = 2000;
const counts = [0, 1, 4, 16];
const watchesEach = 1000;
const behind = 1_000_000;
const behindFiles = 10_000;
const systems = ['doozer'];

const perCount = (what, unit) => counts.map((n) => ({ key: `${what}${n}`, unit }));

export const replicaCases = [
  {
    name: 'replicas',
    about: 'a cluster with 0, 1, 4 and 16 replicas, all on this machine',
    systems,
    metrics: [
      ...perCount('leaderUs', 'us'),
      ...['puts', 'gets', 'events'].flatMap((what) => [
        ...perCount(`${what}PerS`, '/s'),
        ...perCount(`${what}Us`, 'us'),
      ]),
      ...perCount('visibleP99Ms', 'ms').slice(1),
    ],
    open: (stage) => openWith(stage, measureReplicaCounts),
  },
  {
    name: 'replicas-bad',
    about: 'leader cost with 8 suspended and 8 crashing replicas, relative to none',
    systems,
    metrics: [
      { key: 'leaderCostRatio', unit: '', target: { most: 1.03 } },
      { key: 'leaderMoreMb', unit: 'MB', target: { most: 8 } },
    ],
    open: (stage) => openWith(stage, measureFaultyReplicas),
  },
  {
    name: 'replicas-watched',
    about: `leader cost with ${watchesEach} watchers on each of 4 replicas, relative to no watchers`,
    systems,
    metrics: [{ key: 'leaderCostRatio', unit: '', target: { most: 1.03 } }],
    open: (stage) => openWith(stage, measureWatchedReplicas),
  },
  {
    name: 'replica-behind',
    about: `a replica catches up on ${behind.toLocaleString('en')} puts to ${behindFiles.toLocaleString('en')} files`,
    systems,
    metrics: [
      { key: 'entriesPerS', unit: '/s', target: { least: 50_000 } },
      { key: 'replicaUs', unit: 'us' },
    ],
    open: openBehind,
  },
];

async function openWith(stage, runRound) {
  const cluster = await startCluster(stage);
  // Warm up the processes before the first measurement.
  for (let i = 0; i < 3; i++) await leaderCost(stage, cluster);
  return { round: (n) => runRound(stage, cluster, n), close: cluster.end };
}

/** Starts replicas spread over the followers, as they would spread on their own. */
async function startReplicas({ contender, scratch }, cluster, count) {
  const leader = await cluster.leader();
  const sources = cluster.addresses.filter((_, index) => index !== leader);
  const begin = async (i, address, data) => {
    const args = ['-replica', '-a', sources[i % sources.length]];
    return startNode({ ...getLaunchOptions(contender), folder: scratch, address, data, args });
  };
  const replicas = await Promise.all(
    Array.from({ length: count }, async (_, i) => {
      const address = await freeAddress();
      const data = join(scratch, `replica-${address.split(':')[1]}`);
      return { data, address, node: await begin(i, address, data) };
    }),
  );
  await Promise.all(replicas.map(({ address, node }) => waitUntilServing(node, address)));
  return {
    addresses: replicas.map(({ address }) => address),
    pids: () => replicas.map(({ node }) => node.pid),
    signal: (from, to, name) => {
      for (const { node } of replicas.slice(from, to)) node.signal(name);
    },
    restart: async (i) => {
      const one = replicas[i];
      await one.node.kill();
      one.node = await begin(i, one.address, one.data);
    },
    end: async () => {
      await Promise.all(replicas.map(({ node }) => node.kill()));
      for (const { data } of replicas) rmSync(data, { recursive: true, force: true });
    },
  };
}

/** Pins the leader to a dedicated core and returns its CPU time per put in µs and its memory. */
async function leaderCost({ options }, cluster) {
  const index = await cluster.leader();
  const pid = cluster.pids()[index];
  const unpin = dedicateCore(pid);
  const load = await startHelper('paced-puts', [
    ...[putsEachSecond, files, valueBytes],
    cluster.addresses[index],
  ]);
  const client = await connectTo(cluster.addresses[index]);
  try {
    await pause(settleMs);
    const from = await client.revision();
    const [cores, beganMs] = [startCpuMeter([pid], true), performance.now()];
    await pause(options.secs * 1000);
    const usedMs = sum(cores()) * (performance.now() - beganMs);
    const puts = (await client.revision()) - from;
    return { us: (usedMs / puts) * 1000, puts, rssMb: readMemory(pid, true).rssMb };
  } finally {
    unpin();
    await client.close();
    await load.kill();
  }
}

async function measureReplicaCounts(stage, cluster, n) {
  const figures = {};
  // Alternate the order between rounds to cancel out drift.
  for (const count of n % 2 === 0 ? counts : counts.toReversed()) {
    const replicas = await startReplicas(stage, cluster, count);
    try {
      const of = await measureWithReplicas(stage, cluster, replicas);
      for (const [what, value] of Object.entries(of)) figures[`${what}${count}`] = value;
    } finally {
      await replicas.end();
    }
  }
  return figures;
}

/** Returns each rate with the combined CPU time of members and replicas per operation. */
async function measureWithReplicas(stage, cluster, { addresses, pids }) {
  const { secs } = stage.options;
  const figures = {
    leaderUs: (await leaderCost(stage, cluster)).us,
    visibleP99Ms: addresses.length === 0 ? 0 : await measureVisibilityMs(cluster, addresses[0]),
  };
  const load = async (what, tool, words) => {
    const spec = { size: valueBytes, ...words, secs, warm: 2 };
    const all = [...cluster.pids(), ...pids()];
    const { opsPerS, nodesCores } = await runLoad(getLoadTool(stage, tool), spec, all);
    figures[`${what}PerS`] = opsPerS;
    figures[`${what}Us`] = (nodesCores / opsPerS) * 1e6;
  };
  const everywhere = [...cluster.addresses, ...addresses];
  const [keys, clients] = [files, 64];
  await load('puts', 'doozer', { addrs: cluster.addresses, keys, clients, op: 'put' });
  await load('gets', 'doozer', { addrs: everywhere, keys, clients, op: 'get' });
  await load('events', 'watch', { addrs: everywhere, watches: 1000, clients: 40 });
  return figures;
}

/**
 * Returns the p99 delay from a member's response to a put until a watch on a replica reports it.
 */
async function measureVisibilityMs(cluster, replica) {
  const [writer, reader] = await Promise.all([connectTo(cluster.addresses[0]), connectTo(replica)]);
  const seenAtMs = new Map();
  const watching = (async () => {
    for await (const { revision } of reader.watch('/visible')) {
      seenAtMs.set(revision, performance.now());
    }
  })().catch(() => {});
  const doneAtMs = new Map();
  for (let i = 0; i < 500; i++) {
    doneAtMs.set(await writer.set('/visible', String(i)), performance.now());
    await pause(2);
  }
  await pause(settleMs);
  await Promise.all([writer.close(), reader.close()]);
  await watching;
  const delays = [...doneAtMs].flatMap(([revision, atMs]) =>
    seenAtMs.has(revision) ? [Math.max(0, seenAtMs.get(revision) - atMs)] : [],
  );
  if (delays.length < 400) throw new Error(`only ${delays.length} of 500 puts were seen`);
  return quantile(
    delays.sort((a, b) => a - b),
    0.99,
  );
}

/**
 * Runs the measurements `without` and `withThem` (without and with the extra load), alternating
 * their order between rounds.
 */
async function measureBoth(n, without, withThem) {
  if (n % 2 === 0) return { without: await without(), withThem: await withThem() };
  const first = await withThem();
  return { without: await without(), withThem: first };
}

async function measureFaultyReplicas(stage, cluster, n) {
  const [stopped, dying] = [8, 8];
  const cost = () => leaderCost(stage, cluster);
  const both = await measureBoth(n, cost, async () => {
    const replicas = await startReplicas(stage, cluster, stopped + dying);
    replicas.signal(0, stopped, 'SIGSTOP');
    let isOver = false;
    const deaths = (async () => {
      for (let i = 0; !isOver; i++) {
        await replicas.restart(stopped + (i % dying));
        await pause(2000);
      }
    })();
    try {
      return await cost();
    } finally {
      isOver = true;
      await deaths;
      await replicas.end();
    }
  });
  const { without, withThem } = both;
  return {
    leaderCostRatio: withThem.us / without.us,
    leaderMoreMb: withThem.rssMb - without.rssMb,
    ...both,
  };
}

async function measureWatchedReplicas(stage, cluster, n) {
  const replicas = await startReplicas(stage, cluster, 4);
  const cost = () => leaderCost(stage, cluster);
  try {
    const both = await measureBoth(n, cost, async () => {
      const env = { BENCH_CHECKOUT: stage.contender.stand.checkout };
      const watchers = await Promise.all(
        replicas.addresses.map((address) =>
          startHelper('watchers', [watchesEach, 20, 'put', address], env),
        ),
      );
      try {
        return await cost();
      } finally {
        await Promise.all(watchers.map((one) => one.kill()));
      }
    });
    return { leaderCostRatio: both.withThem.us / both.without.us, ...both };
  } finally {
    await replicas.end();
  }
}

/** Prepares a replica data directory that is `behind` writes out of date. */
async function openBehind(stage) {
  const { contender, options } = stage;
  const scratch = createScratchDirectory();
  const common = { ...getLaunchOptions(contender), folder: scratch };
  const sourceAt = await freeAddress();
  const source = startNode({ ...common, address: sourceAt, data: join(scratch, 'source') });
  await waitUntilServing(source, sourceAt);
  const begin = async (data) => {
    const address = await freeAddress();
    const args = ['-replica', '-a', sourceAt];
    const replica = startNode({ ...common, address, data, args });
    await waitUntilServing(replica, address);
    return { address, replica };
  };
  const before = join(scratch, 'before');
  await (await begin(before)).replica.end();
  const entries = Math.max(1, Math.round(behind * options.filesPart));
  const client = await connectTo(sourceAt);
  const body = new Uint8Array(valueBytes);
  let next = 0;
  const write = async () => {
    while (next < entries) await client.set(`/f/${next++ % behindFiles}`, body);
  };
  await Promise.all(Array.from({ length: 250 }, write));
  const { appliedIndex } = await client.admin.status();
  await client.close();
  return {
    round: async (n) => {
      const data = join(scratch, `behind-${n}`);
      cpSync(before, data, { recursive: true });
      const beganMs = performance.now();
      const { address, replica } = await begin(data);
      try {
        const reader = await connectTo(address);
        const isCaughtUp = async () => (await reader.admin.status()).appliedIndex >= appliedIndex;
        await poll('the replica to catch up', isCaughtUp, { everyMs: 10, timeoutMs: 300_000 });
        const tookMs = performance.now() - beganMs;
        const replicaUs = (readCpuSeconds(replica.pid) / entries) * 1e6;
        await reader.close();
        return { entriesPerS: (entries / tookMs) * 1000, tookMs, replicaUs };
      } finally {
        await replica.kill();
        rmSync(data, { recursive: true, force: true });
      }
    },
    close: async () => {
      await source.end();
      remove(scratch);
    },
  };
}
