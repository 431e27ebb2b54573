// Compares puts during and between snapshots of many files in a single run, using the nodes' logs
// to find the snapshot intervals. `longestComputedMs` is the longest CPU time of a node's main
// thread between two timer ticks during a snapshot, including GC. `longestBetweenMs` is the same
// between snapshots.
import { fileURLToPath } from 'node:url';
import { pause } from '../../lib/rig.mjs';
import { readMemory } from '../kernel.mjs';
import { startLoad, summariseBins } from '../load.mjs';
import { startLarge } from './large.mjs';

const inside = fileURLToPath(new URL('../programs/inside.mjs', import.meta.url));
const warmSeconds = 5;
const pollIntervalMs = 500;
const binMs = 100;
/** A round needs this many seconds (or --secs, if larger) both with and without a snapshot. */
const secondsMin = 3;
const roundSecondsMax = 180;

export const snapshotCase = {
  name: 'put-snapshot',
  about: 'p99 of puts from 64 clients during a snapshot of 500,000 files, relative to without',
  systems: ['doozer'],
  metrics: [
    { key: 'p99Ratio', unit: '', target: { most: 2 } },
    { key: 'rateRatio', unit: '' },
    { key: 'longestComputedMs', unit: 'ms' },
    { key: 'longestBetweenMs', unit: 'ms' },
    { key: 'snapshots', unit: '' },
  ],
  open: async (stage) => {
    const { checkout } = stage.contender.stand;
    const env = { BENCH_CHECKOUT: checkout, SNAPSHOT_EVERY_BYTES: String(stage.options.every) };
    const more = { nodeArgs: ['--import', inside], env };
    const cluster = await startLarge(stage, { files: 500_000, tail: 1000 }, more);
    return { round: () => putsAndSnapshots(stage, cluster), close: cluster.end };
  },
};

async function putsAndSnapshots({ options, tools }, cluster) {
  const words = { op: 'put', clients: 64, size: 100, grouped: 1, bins: 1, keys: cluster.files };
  const spec = { ...words, addrs: cluster.addresses, secs: 0, warm: warmSeconds };
  const load = startLoad(tools.doozer, spec);
  await load.measuring;
  const beganMs = Date.now();
  await Promise.all(cluster.members.map((node) => node.ask()));
  const secondsNeeded = Math.max(secondsMin, options.secs);
  const endMs = beganMs + roundSecondsMax * 1000;
  let seen = findSnapshotWindows(cluster, beganMs);
  while (Math.min(seen.withSeconds, seen.withoutSeconds) < secondsNeeded && Date.now() < endMs) {
    await pause(pollIntervalMs);
    seen = findSnapshotWindows(cluster, beganMs);
  }
  load.stop();
  const { bins, ...taken } = await load.result;
  if (Math.min(seen.withSeconds, seen.withoutSeconds) < secondsNeeded) {
    const { withSeconds, withoutSeconds } = seen;
    const coverage = `${withSeconds} s with a snapshot and ${withoutSeconds} s without one`;
    throw new Error(`the ${roundSecondsMax} s round had ${coverage}: choose a different --every`);
  }
  const known = bins.filter(([binEndMs]) => binEndMs <= seen.untilMs);
  const during = summariseBins(known, seen.isDuring);
  const without = summariseBins(known, (binEndMs) => !seen.isDuring(binEndMs));
  const delays = await Promise.all(cluster.members.map((node) => node.ask()));
  const samples = delays.flat();
  const longestMs = (isIn) =>
    Math.max(0, ...samples.map(([endMs, , ms]) => (isIn(endMs) ? ms : 0)));
  return {
    p99Ratio: during.p99Ms / without.p99Ms,
    rateRatio: during.opsPerS / without.opsPerS,
    longestComputedMs: longestMs(seen.isDuring),
    longestBetweenMs: longestMs((endMs) => endMs <= seen.untilMs && !seen.isDuring(endMs)),
    snapshots: seen.windows.length,
    ...{ during, without, windows: seen.windows, loadCores: taken.loadCores },
    memory: cluster.pids().map((pid) => readMemory(pid)),
  };
}

/**
 * Returns the snapshot intervals since `beganMs`. A node logs a snapshot only on completion, so its
 * activity is known only up to its last one. `untilMs` is the time up to which it is known for all
 * nodes.
 */
function findSnapshotWindows(cluster, beganMs) {
  const each = cluster.members.map((node) => parseSnapshots(node.output, beganMs));
  const windows = each.flat();
  const untilMs = Math.min(...each.map((own) => own.at(-1)?.toMs ?? beganMs));
  const isDuring = (binEndMs) =>
    windows.some(({ fromMs, toMs }) => binEndMs >= fromMs && binEndMs - binMs <= toMs);
  let tenths = 0;
  let within = 0;
  for (let binEndMs = beganMs + binMs; binEndMs <= untilMs; binEndMs += binMs) {
    tenths++;
    if (isDuring(binEndMs)) within++;
  }
  const withSeconds = within / 10;
  return { windows, untilMs, isDuring, withSeconds, withoutSeconds: (tenths - within) / 10 };
}

/** Parses the completed snapshots from a node's log. */
function parseSnapshots(log, sinceMs) {
  return log
    .split('\n')
    .filter((line) => line.includes('"snapshot written"'))
    .map((line) => JSON.parse(line))
    .map(({ time, tookMs, ...fields }) => {
      const toMs = Date.parse(time);
      const { bytes, slices, longestSliceMs } = fields;
      return { fromMs: toMs - tookMs, toMs, tookMs, bytes, slices, longestSliceMs };
    })
    .filter(({ toMs }) => toMs >= sinceMs);
}
