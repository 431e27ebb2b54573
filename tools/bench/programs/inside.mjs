// A probe loaded into the measured node (node --import). For every 100 ms it records the longest
// wall time and the longest main-thread CPU time between two timer ticks. Wall time includes delays
// caused by other processes; CPU time is the node's alone.
//
// SNAPSHOT_EVERY_BYTES sets the log bytes between snapshots, for machines on which writing 64 MiB
// takes too long.
import { openSync, readSync } from 'node:fs';
import { register } from 'node:module';
import { performance } from 'node:perf_hooks';
import { loadModule } from '../dist.mjs';

const { limits } = await loadModule('base');
const everyMs = 100;
const every = Number(process.env.SNAPSHOT_EVERY_BYTES ?? 0);
if (every > 0) {
  Object.assign(limits, { snapshotEveryBytes: every, catchUpLogBytes: every / 8 });
  // The bundle has its own copy of the limits, so the node must run the unbundled build.
  const redirect = "specifier.replace(/.dist.lib.(cli|doozerd).js$/, '/dist/src/cli/index.js')";
  register(
    `data:text/javascript,export const resolve = (specifier, context, next) => next(${redirect}, context);`,
  );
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
