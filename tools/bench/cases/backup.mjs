// Measures the cost of backup to the leader at a steady put rate: its CPU time with the backup
// processes running, relative to with them suspended. Covers a healthy store and stores that fail
// while in use. `keys-backup` measures the latency that a backup adds to occasional keys.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { freePorts, pause } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { readMemory, startCpuMeter, sum } from '../kernel.mjs';
import { listProcessTree } from '../processes.mjs';
import { median } from '../statistics.mjs';
import { startCluster } from '../systems/start.mjs';

const settleMs = 2000;
const keyIntervalMs = 3000;
const putsEachSecond = 2000;
const metrics = [
  { key: 'leaderCostRatio', unit: '', target: { most: 1.03 } },
  { key: 'leaderRssRatio', unit: '' },
];

export const backupCases = [
  backupCase('put-backup', 'puts with backup, relative to without', null),
  backupCase(
    'put-backup-stall',
    'puts with backup to a store that stalls, relative to without backup',
    'stall',
  ),
  backupCase(
    'put-backup-refuse',
    'puts with backup to a store that rejects requests, relative to without backup',
    'refuse',
  ),
  backupCase(
    'put-backup-trickle',
    'puts with backup to a store that takes a second per response, relative to without',
    'trickle',
  ),
  {
    name: 'keys-backup',
    about: 'one key every 3 s with backup to a store with 100 ms of delay, relative to without',
    systems: ['doozer'],
    metrics: [
      { key: 'p50Ratio', unit: '', target: { most: 1.2 } },
      { key: 'p50Ms', unit: 'ms' },
      { key: 'plainP50Ms', unit: 'ms' },
    ],
    open: openKeysCase,
  },
];

export async function startWithBackup(stage, mode) {
  const [port] = await freePorts(1);
  const store = await startHelper('object-store', [mode ?? 'none', port]);
  const env = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'bench',
    AWS_SECRET_ACCESS_KEY: 'bench',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const url = 's3://bench/store';
  const doozer = join(stage.contender.stand.doozerd, '..', 'doozer.js');
  const init = spawnSync(process.execPath, [doozer, 'backup', 'init', url], {
    env: { ...process.env, ...env },
    encoding: 'utf8',
  });
  if (init.status !== 0) throw new Error(`backup init failed: ${init.stderr}`);
  const cluster = await startCluster(stage, { args: ['-backup', url], env });
  // Let the first copy complete while the store is still healthy.
  await pause(settleMs);
  if (mode !== null) store.signal('SIGUSR2');
  return { cluster, store };
}

async function openKeysCase(stage) {
  const { cluster, store } = await startWithBackup(stage, 'distant');
  const clusters = [cluster, await startCluster(stage)];
  const leaders = await Promise.all(clusters.map(async (it) => it.addresses[await it.leader()]));
  // The first key of a space waits for an upload, and the next ones warm up the code.
  for (let i = 0; i < 20; i++) for (const address of leaders) await timeKey(address);
  const round = async () => {
    const samples = [[], []];
    for (let ms = 0; ms < stage.options.secs * 1000; ms += keyIntervalMs) {
      for (const [i, address] of leaders.entries()) {
        await pause(keyIntervalMs / 2);
        samples[i].push(await timeKey(address));
      }
    }
    const [p50Ms, plainP50Ms] = samples.map(median);
    return { p50Ratio: p50Ms / plainP50Ms, p50Ms, plainP50Ms };
  };
  const close = async () => {
    for (const each of clusters) await each.end();
    await store.kill();
  };
  return { round, close };
}

async function timeKey(address) {
  const startMs = performance.now();
  const response = await fetch(`http://${address}/v1/keys/orders?form=short`, { method: 'POST' });
  const body = await response.text();
  if (!response.ok) throw new Error(`cannot take a key at ${address}: ${body}`);
  return performance.now() - startMs;
}

function backupCase(name, about, mode) {
  const open = async (stage) => {
    const { cluster, store } = await startWithBackup(stage, mode);
    const leaderIndex = await cluster.leader();
    const load = await startHelper('paced-puts', [
      putsEachSecond,
      1000,
      256,
      cluster.addresses[leaderIndex],
    ]);
    const close = async () => {
      await load.kill();
      signalCopiers(cluster, 'SIGCONT');
      await cluster.end();
      await store.kill();
    };
    return { round: () => compare(stage, cluster, cluster.pids()[leaderIndex]), close };
  };
  return { name, about, systems: ['doozer'], metrics, open };
}

async function compare({ options }, cluster, leader) {
  const taken = async (signal) => {
    signalCopiers(cluster, signal);
    await pause(settleMs);
    const cores = startCpuMeter([leader], true);
    await pause(options.secs * 1000);
    const { rssMb } = readMemory(leader, true);
    return { cores: sum(cores()), rssMb };
  };
  // The symmetric order cancels out drift.
  const all = [];
  for (const signal of ['SIGCONT', 'SIGSTOP', 'SIGSTOP', 'SIGCONT']) all.push(await taken(signal));
  const [first, still, stillToo, last] = all;
  const ratio = (key) => (first[key] + last[key]) / (still[key] + stillToo[key]);
  return { leaderCostRatio: ratio('cores'), leaderRssRatio: ratio('rssMb'), all };
}

/** Signals the backup processes, which are the nodes' only children. */
function signalCopiers(cluster, name) {
  for (const node of cluster.pids()) {
    for (const pid of listProcessTree(node)) if (pid !== node) process.kill(pid, name);
  }
}
