// Adds a fourth, non-voting member to a cluster with many files, and measures the CPU time of all
// four processes until the new one has all the files.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import {
  isListening,
  parseInitialFlags,
  pause,
  planMember,
  poll,
  toServerArguments,
} from '../../lib/rig.mjs';
import { benchPath, writeFiles } from '../files.mjs';
import { readCpuMs } from '../kernel.mjs';
import { connectTo, freeAddress, startNode } from '../nodes.mjs';
import { createScratchDirectory, remove, start } from '../processes.mjs';
import { announceMember, quietFlags } from '../systems/etcd.mjs';
import { getLaunchOptions, startCluster } from '../systems/start.mjs';
import { valueBytes } from './traffic.mjs';

const files = 100_000;
/**
 * etcd sends a snapshot only if it has compacted its log, of which it retains 5,000 entries. The
 * files are therefore written in this many transactions or more. How they were written makes no other
 * difference to etcd. Doozer gets one write per file, the usual and for it the most expensive case.
 */
const transactionsMin = 6000;
const etcdArgs = ['--snapshot-count', '500'];
/** Time for the compilation and garbage collection that the writes have triggered. */
const settleMs = 2000;
const polling = { everyMs: 20 };

export const newMemberCase = {
  name: 'new-member',
  about: 'a new member receives 100,000 files: CPU time of the old members and the new one',
  systems: ['doozer', 'etcd'],
  metrics: [
    { key: 'cpuMs', unit: 'ms', target: { than: 'etcd', most: 1 } },
    ...['sendersMs', 'receiverMs', 'tookMs'].map((key) => ({ key, unit: 'ms' })),
  ],
  open: async (stage) => ({ round: () => runRound(stage), close: async () => {} }),
};

/** Each round has its own cluster, because a leader would reuse the snapshot of the last round. */
async function runRound(stage) {
  const count = Math.max(transactionsMin, Math.ceil(files * stage.options.filesPart));
  const isEtcd = stage.contender.system === 'etcd';
  const batch = isEtcd ? Math.min(128, Math.floor(count / transactionsMin)) : 1;
  const cluster = await startCluster(stage, { etcdArgs });
  try {
    await writeFiles(stage, cluster, { count, size: valueBytes, batch });
    await pause(settleMs);
    return await measure(stage, cluster, count);
  } finally {
    await cluster.end();
  }
}

async function measure(stage, cluster, count) {
  const folder = createScratchDirectory();
  const prepare = cluster.system === 'etcd' ? prepareEtcdMember : prepareDoozerMember;
  const member = await prepare(stage, cluster, folder);
  const [beforeMs, beganMs] = [readCpuMs(cluster.pids()), performance.now()];
  const running = member.start();
  try {
    await poll('the new member to listen', () => isListening(member.address), polling);
    await member.waitFor(count);
    const sendersMs = readCpuMs(cluster.pids()) - beforeMs;
    const receiverMs = readCpuMs([running.pid]);
    const tookMs = performance.now() - beganMs;
    const found = await member.countFiles();
    if (found !== count) throw new Error(`the new member has ${found} files instead of ${count}`);
    return { cpuMs: sendersMs + receiverMs, sendersMs, receiverMs, tookMs };
  } finally {
    await running.kill();
    remove(folder);
  }
}

async function prepareDoozerMember({ contender }, cluster, folder) {
  const address = await freeAddress();
  const plan = { folder, address, data: join(folder, 'data'), args: ['-a', cluster.addresses[0]] };
  const revision = await withClient(cluster.addresses[0], (client) => client.revision());
  const options = { atLeast: revision, timeoutMs: 60_000 };
  return {
    address,
    start: () => startNode({ ...plan, ...getLaunchOptions(contender) }),
    waitFor: (count) => withClient(address, (client) => client.get(benchPath(count - 1), options)),
    countFiles: () =>
      withClient(address, async (client) => (await client.stat('/bench', options)).count),
  };
}

async function withClient(address, use) {
  const client = await connectTo(address);
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

async function prepareEtcdMember({ options }, cluster, folder) {
  const member = await planMember('new', join(folder, 'data'));
  const { directory: data, metricsUrl: metrics } = member;
  const address = new URL(member.clientUrl).host;
  const added = await announceMember(cluster.etcdctl, member, '--learner');
  const args = toServerArguments(member, { ...parseInitialFlags(added), ...quietFlags });
  return {
    address,
    start: () => start(options.etcd, args, { log: join(folder, 'new.log') }),
    // The member often serves no request for seven more seconds, until it has retried publishing
    // its address. That idle time must not count against etcd.
    waitFor: (count) =>
      poll(
        'the new member to catch up from a snapshot',
        async () => hasSnapshot(data) && (await readKeysMetric(metrics).catch(() => 0)) >= count,
        { everyMs: 100 },
      ),
    countFiles: () => countKeys(address, '/bench/', '/bench0'),
  };
}

function hasSnapshot(data) {
  const snapshots = join(data, 'member', 'snap');
  return existsSync(snapshots) && readdirSync(snapshots).some((name) => name.endsWith('.snap'));
}

/** Costs etcd about 6 ms, so call it rarely. */
async function readKeysMetric(url) {
  const headers = { 'accept-encoding': 'identity' };
  const text = await (await fetch(`${url}/metrics`, { headers })).text();
  return Number(/^etcd_debugging_mvcc_keys_total (\S+)/m.exec(text)?.[1] ?? 0);
}

/** Counts the keys of a range in the member's own state. */
async function countKeys(address, from, end) {
  const range = { key: btoa(from), range_end: btoa(end), serializable: true, count_only: true };
  const request = { method: 'POST', body: JSON.stringify(range) };
  const response = await fetch(`http://${address}/v3/kv/range`, request);
  return Number((await response.json()).count ?? 0);
}
