// What a TypeScript program runs: doozer's library on doozer, against the npm package etcd3 on etcd. Both connect to the leader.
import { fileURLToPath } from 'node:url';
import { openCountedLoad } from '../counted-load.mjs';
import { startCluster } from '../systems/start.mjs';

const program = fileURLToPath(new URL('../programs/library-load.ts', import.meta.url));

// The counts are those of a round and of the warm-up. V8 compiles a node's write path for about 20,000 single writes.
export const libraryCases = [
  ['set-1', 'set, one at a time', 1000, 20_000],
  ['get-1', 'get, one at a time', 2000, 12_000],
  ['set-64', 'set, 64 at once', 6000, 40_000],
  ['get-64', 'get, 64 at once', 10_000, 40_000],
  ['ttl-64', 'set with a ttl, 64 at once', 3000, 20_000],
  ['lock-1', 'lock and release', 400, 5000],
  ['watch-1', 'a watch event, with its put', 1000, 20_000],
  ['handover-1', "an election's handover", 200, 2000],
  ['walk-1', 'reading 10,000 files', 8, 32],
].map(([id, about, count, warmCount]) => ({
  name: `library-${id}`,
  about: `the library against etcd3: ${about}`,
  systems: ['doozer', 'etcd'],
  metrics: [
    { key: 'totalUs', unit: 'us', target: { than: 'etcd', most: 0.5 } },
    { key: 'nodeUs', unit: 'us' },
    { key: 'clientUs', unit: 'us' },
    { key: 'opsPerS', unit: '/s' },
    { key: 'p50Ms', unit: 'ms' },
    { key: 'p99Ms', unit: 'ms' },
  ],
  open: async (stage) => {
    const { stand, system } = stage.contender;
    const cluster = await startCluster(stage);
    const words = [program, system, ...id.split('-'), cluster.addresses[await cluster.leader()]];
    const tool = { command: process.execPath, words, env: { BENCH_CHECKOUT: stand?.checkout } };
    return openCountedLoad(cluster, tool, count, warmCount);
  },
}));
