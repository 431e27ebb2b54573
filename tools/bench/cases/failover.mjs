// Measures the write outage after the leader is killed (kill -9) or suspended (SIGSTOP): the
// longest gap between successful puts. Twelve clients, spread over the nodes, retry continuously
// with a 150 ms timeout.

import { pause } from '../../lib/rig.mjs';
import { startLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';

const load = { op: 'put', clients: 12, patienceMs: 150, size: 256, keys: 1000 };
const before = { warm: 1, measuredMs: 500 };
/**
 * Total measurement time. The other systems detect failure more slowly: ZooKeeper takes about 5 s
 * to notice a suspended leader.
 */
const measuredSeconds = { doozer: 4, etcd: 6, zookeeper: 10 };
const metrics = (targetMs) => [{ key: 'noWritesMs', unit: 'ms', target: { most: targetMs } }];

export const failoverCases = [
  failoverCase('leader-kill', 'write outage after kill -9 of the leader', 'SIGKILL', 200),
  failoverCase('leader-stop', 'write outage after SIGSTOP of the leader', 'SIGSTOP', 1000),
];

function failoverCase(name, about, signal, targetMs) {
  return {
    ...{ name, about, systems: ['doozer', 'etcd', 'zookeeper'], metrics: metrics(targetMs) },
    rounds: ({ failovers }, { system }) =>
      system === 'doozer' ? failovers : Math.max(1, Math.round(failovers / 3)),
    open: async (stage) => {
      const cluster = await startCluster(stage);
      return { round: () => loseLeader(stage, cluster, signal), close: cluster.end };
    },
  };
}

async function loseLeader({ contender, tools }, cluster, signal) {
  const tool = tools[contender.system];
  const words = { ...load, addrs: cluster.addresses };
  if (contender.system === 'zookeeper') await startLoad(tool, { ...words, op: 'fill' }).result;
  const leaderIndex = await cluster.leader();
  const secs = measuredSeconds[contender.system];
  const puts = startLoad(tool, { ...words, secs, warm: before.warm });
  await puts.measuring;
  await pause(before.measuredMs);
  cluster.signal(leaderIndex, signal);
  try {
    const { longestGapMs, opsPerS, ops } = await puts.result;
    if (ops === 0) throw new Error('no put succeeded before or after the signal');
    if (longestGapMs > secs * 1000 - before.measuredMs) {
      throw new Error(`no put succeeded in the ${secs} s after ${signal}`);
    }
    return { noWritesMs: longestGapMs, opsPerS };
  } finally {
    if (signal === 'SIGSTOP') cluster.signal(leaderIndex, 'SIGCONT');
    else await cluster.restart(leaderIndex);
    await cluster.healthy();
  }
}
