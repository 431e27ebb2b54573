// Converts the cluster time of log entries to wall time. Cluster time advances at the same rate, but
// stops while there is no leader, so each term has its own offset.
import type { Entry } from '../../core/raft/index.ts';
import {
  type ClockPair,
  decodeEntry,
  decodeEnvelope,
  type Increment,
} from '../../protocol/index.ts';

/** A client's write records the second in which a node received it. */
const secondMs = 1000;
/** Writes that waited for a leader are committed this soon after its election. */
const backlogMs = 500;

/**
 * Converts a cluster time to wall time, using the last recorded (cluster time, wall time) pair at
 * or before it. Returns `null` if there are no pairs.
 */
export function wallMsAt(clocks: readonly ClockPair[], time: number): number | null {
  const pair = clocks.findLast(({ clusterMs }) => clusterMs <= time) ?? clocks[0];
  return pair === undefined ? null : pair.wallMs + time - pair.clusterMs;
}

/**
 * Estimates a pair for each term from the clients' writes among `entries`, which were committed by
 * `latestWallMs`. Omits those that add nothing to the `known` pairs.
 */
export function estimateClockPairs(
  entries: readonly Entry[],
  known: readonly ClockPair[],
  latestWallMs: number,
): ClockPair[] {
  const terms = new Map<
    number,
    { readonly clusterMs: number; readonly offsets: number[]; readonly backlog: number[] }
  >();
  for (const entry of entries) {
    const term = terms.getOrInsertComputed(entry.term, () => ({
      clusterMs: entry.time,
      offsets: [],
      backlog: [],
    }));
    const seconds = entry.kind === 'command' ? decodeEnvelope(entry.bytes).wallSeconds : 0;
    const samples = entry.time - term.clusterMs < backlogMs ? term.backlog : term.offsets;
    if (seconds > 0) samples.push((seconds + 0.5) * secondMs - entry.time);
  }
  const offsetMax = Math.round(latestWallMs) - (entries.at(-1)?.time ?? 0);
  const estimates: ClockPair[] = [];
  for (const { backlog, clusterMs, offsets } of terms.values()) {
    // The median ignores a node with a wrong clock.
    const samples = offsets.length > 0 ? offsets : backlog;
    const median = samples.sort((a, b) => a - b)[samples.length >> 1];
    if (median === undefined) continue;
    const wallMs = Math.max(0, clusterMs + Math.min(median, offsetMax));
    const earlier = [...known, ...estimates].filter((pair) => pair.clusterMs <= clusterMs);
    const atLeastMs = wallMsAt(earlier, clusterMs) ?? -Infinity;
    const atMostMs = earlier.length === 0 ? (wallMsAt(known, clusterMs) ?? Infinity) : Infinity;
    if (wallMs >= atLeastMs + secondMs && wallMs <= atMostMs - secondMs)
      estimates.push({ clusterMs, wallMs });
  }
  return estimates;
}

export type DatedEntry = {
  readonly entry: Entry;
  /** When the entry was committed, or `null` if that is unknown. */
  readonly wallMs: number | null;
};

/** Decodes the entries of an increment, whose name has the time `latestWallMs`. */
export function dateEntries(increment: Increment, latestWallMs: number): DatedEntry[] {
  const entries = increment.entries.map((bytes) => decodeEntry(bytes));
  // Releases up to 0.4.0 stored no pairs for the entries from before their node's start.
  const firstPairTime = increment.clocks[0]?.clusterMs ?? Infinity;
  const undated = entries.filter(({ time }) => time <= firstPairTime);
  const clocks = [
    ...estimateClockPairs(undated, increment.clocks, latestWallMs),
    ...increment.clocks,
  ];
  const lastTermByTime = new Map(entries.map(({ term, time }) => [time, term]));
  return entries.map((entry) => {
    // A term starts at the time of the previous entry, which its pair must not date.
    const backMs = lastTermByTime.get(entry.time) === entry.term ? 0 : 1;
    const wallMs = wallMsAt(clocks, entry.time - backMs);
    return { entry, wallMs: wallMs === null ? null : wallMs + backMs };
  });
}
