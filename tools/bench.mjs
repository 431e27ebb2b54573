// `npm run bench`: measures throughput and latency, optionally against etcd and ZooKeeper or
// another build. docs/internals/benchmarks.md describes each case.
import { ensureBuilt } from './lib/ensure.mjs';

// The benchmark starts processes with this checkout's compiled rig, whichever build it measures.
await ensureBuilt();
await import('./bench/main.mjs');
