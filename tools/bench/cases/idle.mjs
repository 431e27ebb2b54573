// Measures the resource usage of an idle node. The clusters run side by side for a minute, because
// shorter or separate windows mostly measure noise.

import { pause } from '../../lib/rig.mjs';
import { readCpuMs, readOwnMemory, readWakeUps, sum } from '../kernel.mjs';
import { startCluster } from '../systems/start.mjs';
import { startWithBackup } from './backup.mjs';

const settleMs = 15_000;
const secondsMin = 60;

export const idleCases = [
  idleCase(
    'idle',
    'CPU and memory of an idle node',
    ['doozer', 'etcd', 'zookeeper'],
    async (stage) => ({
      cluster: await startCluster(stage),
    }),
  ),
  idleCase('idle-backup', 'the same with a backup, including its copier', ['doozer'], (stage) =>
    startWithBackup(stage, null),
  ),
];

function idleCase(name, about, systems, start) {
  const metrics = [
    { key: 'corePercent', unit: '%' },
    { key: 'anonymous', unit: 'MiB' },
    { key: 'pss', unit: 'MiB' },
    { key: 'wakeUpsEachSecond', unit: '' },
  ];
  const open = async (stage) => {
    const { cluster, store } = await start(stage);
    await pause(settleMs);
    const close = async () => {
      await cluster.end();
      await store?.kill();
    };
    return { round: () => measure(cluster, stage), close };
  };
  return { name, about, systems, metrics, open, isTogether: true };
}

async function measure(cluster, { contender, options }) {
  const pids = cluster.pids();
  const read = () => [performance.now(), readCpuMs(pids), sum(pids.map(readWakeUps))];
  const before = read();
  await pause(Math.max(secondsMin, options.secs) * 1000);
  const [elapsedMs, cpuMs, wakeUps] = read().map((value, i) => value - before[i]);
  const memories = pids.map(readOwnMemory);
  const nodeMs = elapsedMs * pids.length;
  return {
    corePercent: (cpuMs / nodeMs) * 100,
    anonymous: sum(memories.map(({ anonymous }) => anonymous)) / pids.length,
    pss: sum(memories.map(({ pss }) => pss)) / pids.length,
    // The other systems spread their work over several threads.
    ...(contender.system === 'doozer' && { wakeUpsEachSecond: (wakeUps / nodeMs) * 1000 }),
  };
}
