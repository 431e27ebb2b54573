import type { ClockPair } from '../../protocol/index.ts';

/**
 * What a clock on the wall showed at `time` of the cluster, by the last pair at or before it: cluster time stands still
 * while nobody leads, and goes on at the pace of clocks. `null`: no pair is known.
 */
export function wallMsAt(clocks: readonly ClockPair[], time: number): number | null {
  const pair = clocks.findLast(({ clusterMs }) => clusterMs <= time) ?? clocks[0];
  return pair === undefined ? null : pair.wallMs + time - pair.clusterMs;
}
