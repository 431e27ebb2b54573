// Compares doozer's etcd API with etcd. One program, built on etcd's Go client, drives both.

import { pause } from '../../../lib/rig.mjs';
import { readMemory, sum } from '../../kernel.mjs';
import { fill, runLoad } from '../../load.mjs';
import { startCluster, startWithEtcdFlags } from '../../systems/start.mjs';
import { keys, valueBytes, warmSeconds } from '../traffic.mjs';

const shared = { systems: ['doozer', 'etcd'], tool: 'etcd' };
const largeValueBytes = 2048;
const watches = 1000;
/** The watch cases write only a few hundred times a second, so V8 optimises the write path late. */
const watchWarmSeconds = 45;
const memoryKeys = 100_000;
/** The time between the last write and the reading, in which a node finishes its snapshot. */
const settleMs = 15_000;
const fillSecondsMax = 600;

const rate = (target) => ({ key: 'opsPerS', unit: '/s', target });
const p99 = { key: 'p99Ms', unit: 'ms' };
const cost = (key, unit, most) => ({ key, unit, target: { than: 'etcd', most } });
const requestMetrics = [rate({ than: 'etcd', least: 2 }), p99, cost('nodeUs', 'us', 0.6)];

export const etcdApiCases = [
  loadCase('etcd-put-64', 'etcd API: put, 64 clients', requestMetrics, { op: 'put', clients: 64 }),
  loadCase('etcd-get-64', 'etcd API: linearizable get, 64 clients', requestMetrics, {
    op: 'get',
    clients: 64,
  }),
  tlsCase('put'),
  tlsCase('get'),
  loadCase(
    'etcd-list',
    'etcd API: list 10,000 values of 2 KiB in pages of 500, one client per node',
    [rate(), cost('nodeMs', 'ms', 1)],
    { op: 'list', clients: 3, size: largeValueBytes },
  ),
  watchCase(10),
  watchCase(1000),
  {
    ...shared,
    name: 'etcd-memory',
    about: 'etcd API: resident memory of a node with 100,000 values of 2 KiB',
    metrics: [cost('rssMb', 'MB', 1), { key: 'hwmMb', unit: 'MB' }],
    open: (stage) => ({ round: () => measureMemory(stage), close: () => {} }),
  },
];

function tlsCase(op) {
  return loadCase(
    `etcd-tls-${op}-64`,
    `etcd API: ${op}, 64 clients, with mutual TLS for clients and peers`,
    [rate(), p99, cost('nodeUs', 'us', 1)],
    { op, clients: 64 },
    (stage) => startWithEtcdFlags(stage, { tls: true }),
  );
}

function watchCase(clients) {
  return loadCase(
    `etcd-watch-${clients}`,
    `etcd API: one writer, 1,000 watches on ${clients.toLocaleString('en')} connections`,
    [rate(), cost('nodeUs', 'us', 1)],
    { op: 'watch', clients, depth: watches / clients, keys: 1 },
  );
}

function loadCase(
  name,
  about,
  metrics,
  spec,
  start = (stage) => startCluster(stage, { etcd: true }),
) {
  // The load generator counts the puts that every watch has received, not the events.
  const scale = spec.op === 'watch' ? watches : 1;
  return {
    ...{ ...shared, name, about, metrics },
    open: async (stage) => {
      const cluster = await start(stage);
      const { etcdAddresses: addrs, certs = '' } = cluster;
      const words = { addrs, certs, keys, size: valueBytes, depth: 1, ...spec };
      await fill(stage.tools.etcd, { ...words, secs: fillSecondsMax });
      let warm = spec.op === 'watch' ? watchWarmSeconds : warmSeconds.first;
      return {
        round: async () => {
          const load = { ...words, secs: stage.options.secs, warm };
          const { bins, ...figures } = await runLoad(stage.tools.etcd, load, cluster.pids());
          warm = warmSeconds.later;
          const opsPerS = figures.opsPerS * scale;
          const nodeMs = (figures.nodesCores / opsPerS) * 1000;
          return { ...figures, opsPerS, nodeMs, nodeUs: nodeMs * 1000 };
        },
        close: cluster.end,
      };
    },
  };
}

/** Fills a new cluster, and returns the mean of its nodes' current and peak memory. */
async function measureMemory(stage) {
  const cluster = await startCluster(stage, { etcd: true });
  try {
    await fill(stage.tools.etcd, {
      addrs: cluster.etcdAddresses,
      keys: Math.ceil(memoryKeys * stage.options.filesPart),
      size: largeValueBytes,
      secs: fillSecondsMax,
    });
    await pause(settleMs);
    const peaks = cluster.pids().map((pid) => readMemory(pid).hwmMb);
    return { rssMb: cluster.rssMb(), hwmMb: sum(peaks) / peaks.length };
  } finally {
    await cluster.end();
  }
}
