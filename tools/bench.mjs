// `npm run bench`: measures throughput and latency, optionally against etcd and ZooKeeper or
// another build. docs/internals/benchmarks.md describes each case.
import { ensureBuilt } from './lib/ensure.mjs';

await ensureBuilt();
await import('./bench/main.mjs');
