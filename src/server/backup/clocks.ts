import type { ClockPair } from '../../protocol/index.ts';

/**
 * Converts a cluster time to wall time, using the last recorded (cluster time, wall time) pair at
 * or before it. Cluster time advances at the same rate as wall time, but stops while there is no
 * leader. Returns `null` if there are no pairs.
 */
export function wallMsAt(clocks: readonly ClockPair[], time: number): number | null {
  const pair = clocks.findLast(({ clusterMs }) => clusterMs <= time) ?? clocks[0];
  return pair === undefined ? null : pair.wallMs + time - pair.clusterMs;
}
