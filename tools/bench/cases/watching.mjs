// One writer and 1,000 watches: measures events delivered per second, and the time until every
// watch has received an event.
import { runLoad } from '../load.mjs';
import { startCluster } from '../systems/start.mjs';
import { getLoadTool } from './traffic.mjs';

const watches = 1000;
const valueBytes = 100;

export const watchCases = [watchCase(10, 300_000), watchCase(1000, 100_000)];

function watchCase(clients, least) {
  return {
    name: `watch-${clients}`,
    about: `one writer, 1,000 watches on ${clients.toLocaleString('en')} connections`,
    // ZooKeeper is omitted because its watches fire once and miss changes until they are set again.
    systems: ['doozer', 'etcd'],
    metrics: [
      { key: 'opsPerS', unit: '/s', target: { least } },
      { key: 'p50Ms', unit: 'ms' },
      { key: 'p99Ms', unit: 'ms' },
      { key: 'nodeUs', unit: 'us' },
    ],
    open: async (stage) => {
      const cluster = await startCluster(stage);
      const isEtcd = stage.contender.system === 'etcd';
      const tool = getLoadTool(stage, isEtcd ? 'etcd' : 'watch');
      const own = isEtcd ? { op: 'watch', depth: watches / clients } : { watches };
      const words = { addrs: cluster.addresses, clients, size: valueBytes, ...own };
      return {
        round: async () => {
          const spec = { ...words, secs: stage.options.secs, warm: 2 };
          const { bins, ...taken } = await runLoad(tool, spec, cluster.pids());
          // The etcd load generator counts puts that every watch has received, not events.
          const opsPerS = taken.opsPerS * (isEtcd ? watches : 1);
          return { ...taken, opsPerS, nodeUs: (taken.nodesCores / opsPerS) * 1e6, load: tool.name };
        },
        close: cluster.end,
      };
    },
  };
}
