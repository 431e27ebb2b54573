// Measures how stalled watchers, and watchers of files that never change, affect other clients.
// Each round measures with and without them.

import { pause } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { readMemory } from '../kernel.mjs';
import { runLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';

const connections = 20;
const settleMs = 500;
const metrics = (target) => [
  { key: 'putsRatio', unit: '', target },
  { key: 'costRatio', unit: '' },
  { key: 'p99Ratio', unit: '' },
  { key: 'leaderRssRatio', unit: '' },
];

export const stalledCases = [
  // The client never reads the next event, so the node runs out of flow-control credits for the
  // watch.
  stalledCase('put-stalled', 'puts with 1,000 stalled watchers, relative to none', {
    ...{ watches: 1000, mode: 'all', keys: 1000, target: { least: 0.95 } },
  }),
  // The process is suspended, so nothing reads from its connections.
  stalledCase(
    'put-stopped',
    'puts with 1,000 watchers in a suspended process, relative to no watchers',
    {
      ...{ watches: 1000, mode: 'all', keys: 1000, isStopped: true, target: { least: 0.95 } },
    },
  ),
  stalledCase('put-others', 'puts to one file while 10,000 watchers each watch another file', {
    ...{ watches: 10_000, mode: 'own', keys: 1 },
  }),
];

function stalledCase(name, about, plan) {
  const open = async (stage) => {
    const cluster = await startCluster(stage, { args: ['-hist', '10000'] });
    // Watchers connect to the leader, where they cost most.
    const leaderIndex = await cluster.leader();
    return {
      round: (n) => compare(stage, cluster, leaderIndex, { ...plan, n }),
      close: cluster.end,
    };
  };
  return { name, about, systems: ['doozer'], metrics: metrics(plan.target), open };
}

async function compare(stage, cluster, leaderIndex, { watches, mode, keys, isStopped = false, n }) {
  const { contender, options, tools } = stage;
  const pids = cluster.pids();
  const words = { op: 'put', clients: 64, size: 256, keys, addrs: cluster.addresses };
  // Warm up longer before the first measurement, or it would compare cold processes with warm ones.
  let warm = n === 0 ? 8 : 2;
  const puts = async () => {
    const { bins, ...taken } = await runLoad(
      tools.doozer,
      { ...words, secs: options.secs, warm },
      pids,
    );
    warm = 2;
    return { ...taken, rssMb: readMemory(pids[leaderIndex]).rssMb };
  };
  const putsWithWatchers = async () => {
    const address = cluster.addresses[leaderIndex];
    const env = { BENCH_CHECKOUT: contender.stand.checkout };
    const helper = await startHelper('watchers', [watches, connections, mode, address], env);
    try {
      if (isStopped) helper.signal('SIGSTOP');
      return await puts();
    } finally {
      await helper.kill();
      await pause(settleMs);
    }
  };
  // Alternate the order, because a process's memory grows during its first minute anyway.
  const first = n % 2 === 1 ? await putsWithWatchers() : null;
  const without = await puts();
  const withThem = first ?? (await putsWithWatchers());
  return {
    putsRatio: withThem.opsPerS / without.opsPerS,
    // The nodes' CPU time per put is more stable than the rate on a shared machine.
    costRatio: cpuPerOp(withThem) / cpuPerOp(without),
    p99Ratio: withThem.p99Ms / without.p99Ms,
    leaderRssRatio: withThem.rssMb / without.rssMb,
    ...{ without, withThem },
  };
}

const cpuPerOp = ({ nodesCores, opsPerS }) => nodesCores / opsPerS;
