// Adds a fourth, non-voting member to a cluster with many files, and measures the CPU time of all
// four processes until the new one serves the last file.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { benchPath, writeFiles } from '../files.mjs';
import { readCpuMs } from '../kernel.mjs';
import { connectTo, freeAddress, isListening, startNode, until } from '../nodes.mjs';
import { createScratchDirectory, remove, start } from '../processes.mjs';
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
const polling = { everyMs: 20 };

export const newMemberCase = {
  name: 'new-member',
  about: 'a new member receives 100,000 files: CPU time of the old members and the new one',
  systems: ['doozer', 'etcd'],
  metrics: [
    { key: 'cpuMs', unit: 'ms', target: { than: 'etcd', most: 1 } },
    ...['sendersMs', 'receiverMs', 'tookMs'].map((key) => ({ key, unit: 'ms' })),
  ],
  open: async (stage) => {
    const count = Math.max(transactionsMin, Math.ceil(files * stage.options.filesPart));
    const isEtcd = stage.contender.system === 'etcd';
    const batch = isEtcd ? Math.min(128, Math.floor(count / transactionsMin)) : 1;
    const cluster = await startCluster(stage, { etcdArgs });
    await writeFiles(stage, cluster, { count, size: valueBytes, batch });
    return { round: (n) => measure(stage, cluster, count, n), close: cluster.end };
  },
};

async function measure(stage, cluster, count, round) {
  const folder = createScratchDirectory();
  const prepare = cluster.system === 'etcd' ? prepareEtcdMember : prepareDoozerMember;
  const member = await prepare(stage, cluster, folder, round);
  const [beforeMs, beganMs] = [readCpuMs(cluster.pids()), performance.now()];
  const running = member.start();
  try {
    await until('the new member does not listen', () => isListening(member.address), polling);
    await member.waitFor(benchPath(count - 1));
    const sendersMs = readCpuMs(cluster.pids()) - beforeMs;
    const receiverMs = readCpuMs([running.pid]);
    const tookMs = performance.now() - beganMs;
    const found = await member.countFiles();
    if (found !== count) throw new Error(`the new member has ${found} files instead of ${count}`);
    await running.kill();
    await member.remove();
    return { cpuMs: sendersMs + receiverMs, sendersMs, receiverMs, tookMs };
  } finally {
    await running.kill();
    remove(folder);
  }
}

async function prepareDoozerMember({ contender }, cluster, folder, round) {
  // A leader reuses the snapshot that it wrote for the previous member, which would flatter doozer.
  await moveLeadership(cluster, round % cluster.addresses.length);
  const address = await freeAddress();
  const plan = { folder, address, data: join(folder, 'data'), args: ['-a', cluster.addresses[0]] };
  const revision = await withClient(cluster.addresses[0], (client) => client.revision());
  const options = { atLeast: revision, timeoutMs: 60_000 };
  return {
    address,
    start: () => startNode({ ...plan, ...getLaunchOptions(contender) }),
    waitFor: (path) => withClient(address, (client) => client.get(path, options)),
    countFiles: () =>
      withClient(address, async (client) => (await client.stat('/bench', options)).count),
    remove: () =>
      withClient(cluster.addresses[0], async (client) => {
        const { membership, membershipAt } = await client.members();
        const [id] = [...membership.addresses].find((member) => member[1] === address);
        await client.changeMembership({ kind: 'remove', id }, membershipAt);
      }),
  };
}

async function moveLeadership(cluster, index) {
  const leader = await cluster.leader();
  if (leader === index) return;
  const id = await withClient(cluster.addresses[index], (client) => client.self());
  await withClient(cluster.addresses[leader], (client) => client.transferLeadership(id));
  await until('the leader does not change', async () => (await cluster.leader()) === index);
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
  const [address, peer] = [await freeAddress(), `http://${await freeAddress()}`];
  const data = join(folder, 'data');
  let added = null;
  // etcd rejects a new member until the others have been connected for five seconds.
  await until('etcd does not accept a new member', async () => {
    added = await cluster
      .etcdctl('member', 'add', 'new', '--learner', `--peer-urls=${peer}`)
      .catch(() => null);
    return added !== null;
  });
  const args = [
    ...['--name', 'new', '--data-dir', data, '--logger', 'zap', '--log-level', 'error'],
    ...['--listen-client-urls', `http://${address}`],
    ...['--advertise-client-urls', `http://${address}`],
    ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
    ...['--initial-cluster', /ETCD_INITIAL_CLUSTER="(.*)"/.exec(added)[1]],
    ...['--initial-cluster-state', 'existing'],
  ];
  return {
    address,
    start: () => start(options.etcd, args, { log: join(folder, 'new.log') }),
    waitFor: (path) =>
      until(
        'the new member does not catch up',
        async () => (await countKeys(address, path, `${path}\0`).catch(() => 0)) === 1,
        polling,
      ),
    countFiles: () => {
      const snapshots = join(data, 'member', 'snap');
      if (!existsSync(snapshots) || !readdirSync(snapshots).some((name) => name.endsWith('.snap')))
        throw new Error('the new member did not receive a snapshot');
      return countKeys(address, '/bench/', '/bench0');
    },
    remove: () => cluster.etcdctl('member', 'remove', /Member +(\w+) added/.exec(added)[1]),
  };
}

/** Counts the keys of a range in the member's own state. */
async function countKeys(address, from, end) {
  const range = { key: btoa(from), range_end: btoa(end), serializable: true, count_only: true };
  const request = { method: 'POST', body: JSON.stringify(range) };
  const response = await fetch(`http://${address}/v3/kv/range`, request);
  return Number((await response.json()).count ?? 0);
}
