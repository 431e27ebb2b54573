// Deletes a directory with many files: doozer's client library against `etcdctl del --prefix`.

import { pause, poll } from '../../lib/rig.mjs';
import { writeFiles } from '../files.mjs';
import { readCpuMs } from '../kernel.mjs';
import { connectTo } from '../nodes.mjs';
import { startCluster } from '../systems/start.mjs';
import { valueBytes } from './traffic.mjs';

const files = 100_000;
/** Lets the nodes finish background work, such as etcd's commit of its database every 100 ms. */
const settleMs = 500;

export const deleteTreeCase = {
  name: 'delete-tree',
  about: 'delete a subtree of 100,000 files: CPU time of the nodes and of the client',
  systems: ['doozer', 'etcd'],
  metrics: [
    { key: 'cpuMs', unit: 'ms', target: { than: 'etcd', most: 1 } },
    { key: 'tookMs', unit: 'ms' },
  ],
  open: async (stage) => {
    const count = Math.ceil(files * stage.options.filesPart);
    const cluster = await startCluster(stage);
    return { round: () => measure(stage, cluster, count), close: cluster.end };
  },
};

async function measure(stage, cluster, count) {
  await writeFiles(stage, cluster, { count, size: valueBytes });
  const driver = await (cluster.system === 'etcd' ? driveEtcd : driveDoozer)(cluster);
  try {
    await driver.waitForCount(count);
    await pause(settleMs);
    const [beforeMs, beganMs] = [readTotalCpuMs(cluster), performance.now()];
    const deleted = await driver.deleteAll();
    const tookMs = performance.now() - beganMs;
    if (deleted !== count) throw new Error(`${deleted} files were deleted instead of ${count}`);
    await driver.waitForApplied();
    await pause(settleMs);
    const cpuMs = readTotalCpuMs(cluster) - beforeMs;
    await driver.waitForCount(0);
    return { cpuMs, tookMs };
  } finally {
    await driver.close();
  }
}

/** Includes this process, which runs doozer's client. */
function readTotalCpuMs(cluster) {
  const { user, system } = process.cpuUsage();
  return readCpuMs(cluster.pids()) + (user + system) / 1000;
}

async function driveDoozer({ addresses }) {
  const clients = await Promise.all(addresses.map((address) => connectTo(address)));
  const options = { timeoutMs: 60_000 };
  const countOn = async (client) => (await client.stat('/bench', options))?.count ?? 0;
  return {
    deleteAll: () => clients[0].deleteTree('/bench', options),
    waitForApplied: () => Promise.all(clients.map((client) => client.revision(options))),
    waitForCount: (count) => waitForCount(clients, countOn, count),
    close: () => Promise.all(clients.map((client) => client.close())),
  };
}

function driveEtcd({ addresses, etcdctl }) {
  const countOn = async (address, key = '/bench/', end = '/bench0') => {
    const range = { key: btoa(key), range_end: btoa(end), count_only: true };
    const request = { method: 'POST', body: JSON.stringify(range) };
    const response = await fetch(`http://${address}/v3/kv/range`, request);
    return response.ok ? Number((await response.json()).count ?? 0) : null;
  };
  return {
    deleteAll: async () =>
      Number(await etcdctl('--command-timeout=60s', 'del', '--prefix', '/bench/')),
    // Counting the deleted keys would scan their tombstones, so read a key that never existed.
    waitForApplied: () => waitForCount(addresses, (address) => countOn(address, '/none', ''), 0),
    waitForCount: (count) => waitForCount(addresses, countOn, count),
    close: () => {},
  };
}

const waitForCount = (members, countOn, count) =>
  poll(`the members to have ${count} files`, async () => {
    const counts = await Promise.all(members.map((member) => countOn(member)));
    return counts.every((found) => found === count);
  });
