// Measures ephemeral files: the CPU cost of lease keep-alives and, after all holders are killed at
// once, the time until the last file is deleted and the put latency of other clients meanwhile.

import { pause, poll } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { startCpuMeter, sum } from '../kernel.mjs';
import { startLoad, summariseBins } from '../load.mjs';
import { connectTo } from '../nodes.mjs';
import { startCluster } from '../systems/start.mjs';

const clients = 1000;
const filesEach = 10;
const leaseMs = 10_000;
const processes = 4;
const expiryTimeoutMs = 60_000;

export const leasesCase = {
  name: 'leases',
  about: '1,000 clients, each with a 10 s lease and ten files, killed at once',
  systems: ['doozer'],
  metrics: [
    { key: 'keepAliveCores', unit: '' },
    { key: 'firstGoneMs', unit: 'ms' },
    { key: 'lastGoneMs', unit: 'ms', target: { most: leaseMs + 1000 } },
    { key: 'p99Ratio', unit: '' },
  ],
  // Each round starts a new cluster, so that rounds do not affect each other.
  open: async (stage) => ({ round: () => grantAndKill(stage), close: async () => {} }),
};

async function grantAndKill(stage) {
  const cluster = await startCluster(stage, { args: ['-hist', '1000000'] });
  const holders = [];
  try {
    const seconds = stage.options.secs;
    const idle = await measureCores(cluster, seconds);
    const env = { BENCH_CHECKOUT: stage.contender.stand.checkout };
    const { addresses } = cluster;
    for (let i = 0; i < processes; i++) {
      const own = [...addresses.slice(i % addresses.length), ...addresses];
      const words = [clients / processes, filesEach, leaseMs, i, ...own];
      holders.push(await startHelper('lease-holders', words, env));
    }
    const keepAliveCores = (await measureCores(cluster, seconds)) - idle;
    return { keepAliveCores, ...(await killAll(stage, cluster, holders)) };
  } finally {
    await Promise.all(holders.map((holder) => holder.kill()));
    await cluster.end();
  }
}

async function measureCores(cluster, seconds) {
  const cores = startCpuMeter(cluster.pids());
  await pause(seconds * 1000);
  return sum(cores());
}

async function killAll({ options, tools }, { addresses }, holders) {
  const client = await connectTo(...addresses);
  const from = (await client.revision()) + 1;
  const count = clients * filesEach;
  const deletions = client.watch('/leased/**', { from });
  const words = { op: 'put', clients: 8, size: 100, keys: 1000, bins: 1, secs: 0, warm: 1 };
  const load = startLoad(tools.doozer, { ...words, addrs: addresses });
  await load.measuring;
  await pause(options.secs * 1000);
  const killedMs = Date.now();
  await Promise.all(holders.map((holder) => holder.kill()));
  const deletedMs = [];
  const watched = (async () => {
    for await (const { kind } of deletions) {
      if (kind === 'delete') deletedMs.push(Date.now());
      if (deletedMs.length === count) return;
    }
  })();
  const isGone = async () => (await client.stat('/leased')) === null;
  await poll('the leased files to be deleted', isGone, {
    timeoutMs: expiryTimeoutMs,
    everyMs: 20,
  });
  const lastGoneMs = Date.now() - killedMs;
  await Promise.race([watched, pause(expiryTimeoutMs)]);
  load.stop();
  const { bins } = await load.result;
  await client.close();
  if (deletedMs.length < count)
    throw new Error(`received ${deletedMs.length} of ${count} delete events`);
  const firstGoneMs = deletedMs[0] - killedMs;
  const before = summariseBins(bins, (endMs) => endMs <= killedMs);
  const expiring = summariseBins(
    bins,
    (endMs) => endMs >= killedMs + firstGoneMs && endMs <= killedMs + lastGoneMs + 100,
  );
  return { firstGoneMs, lastGoneMs, p99Ratio: expiring.p99Ms / before.p99Ms, before, expiring };
}
