// Measures the resource usage of an idle node.

import { pause } from '../../lib/rig.mjs';
import { startCpuMeter, sum } from '../kernel.mjs';
import { startCluster } from '../systems/start.mjs';

const settleMs = 5000;

export const idleCase = {
  name: 'idle',
  about: 'CPU and memory of an idle node',
  systems: ['doozer', 'etcd', 'zookeeper'],
  metrics: [
    { key: 'corePercent', unit: '%' },
    { key: 'rssMb', unit: 'MB' },
  ],
  open: async (stage) => {
    const cluster = await startCluster(stage);
    await pause(settleMs);
    return {
      round: async () => {
        const cores = startCpuMeter(cluster.pids());
        await pause(Math.max(2, stage.options.secs) * 1000);
        const each = cores();
        return { corePercent: (sum(each) / each.length) * 100, rssMb: cluster.rssMb() };
      },
      close: cluster.end,
    };
  },
};
