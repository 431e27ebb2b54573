// A probe loaded into the measured node (node --import). For every 100 ms it records the longest
// wall time and the longest main-thread CPU time between two timer ticks. Wall time includes delays
// caused by other processes; CPU time is the node's alone.
//
// SNAPSHOT_EVERY_BYTES sets the log bytes between snapshots, for machines on which writing 64 MiB
// takes too long.
import { openSync, readSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { performance } from 'node:perf_hooks';
import { loadModule } from '../load-module.mjs';

const { limits } = await loadModule('base');
const everyMs = 100;
const every = Number(process.env.SNAPSHOT_EVERY_BYTES ?? 0);
if (every > 0) {
  Object.assign(limits, { snapshotEveryBytes: every, catchUpLogBytes: every / 8 });
  // The bundle has its own copy of the limits, so the node must run from the source.
  const { run } = await loadModule('cli/launch', 'doozerd-program.ts');
  const require = createRequire(realpathSync(process.argv[1]));
  require('../dist/lib/launch.cjs');
  require.cache[require.resolve('../dist/lib/launch.cjs')].exports = {
    launch: (_name, argv) => run(argv),
  };
}

// The fields are nanoseconds on a CPU, nanoseconds waiting for one, and the number of time slices.
const schedule = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r');
const text = Buffer.alloc(64);
const computedMs = () =>
  Number(text.latin1Slice(0, readSync(schedule, text, 0, 64, 0)).split(' ')[0]) / 1e6;

let bins = [];
let longest = { delayMs: 0, computedMs: 0 };
let last = { atMs: performance.now(), computedMs: computedMs() };
let binEndMs = last.atMs + everyMs;
function sample() {
  const now = { atMs: performance.now(), computedMs: computedMs() };
  longest.delayMs = Math.max(longest.delayMs, now.atMs - last.atMs);
  longest.computedMs = Math.max(longest.computedMs, now.computedMs - last.computedMs);
  last = now;
  if (now.atMs >= binEndMs) {
    bins.push([Math.round(performance.timeOrigin + now.atMs), longest.delayMs, longest.computedMs]);
    longest = { delayMs: 0, computedMs: 0 };
    binEndMs = now.atMs + everyMs;
  }
  setTimeout(sample, 1).unref();
}
sample();
process.on('message', () => {
  process.send?.(bins);
  bins = [];
});
process.channel?.unref();
