import type { SimCluster } from './cluster.ts';

/** Queries every node for the staleness of its state, as a client would. */
export function sampleStaleness(cluster: SimCluster): void {
  const { checkers, machines, rollbackChecker, world } = cluster;
  for (const machine of machines) {
    const { instanceId } = machine;
    if (instanceId === null || !rollbackChecker.shouldCheckInstance(instanceId)) continue;
    machine.callNode((node) => {
      // A paused node runs this callback later, so check again.
      if (!rollbackChecker.shouldCheckInstance(instanceId)) return;
      const { leader, membership } = node.status().raft;
      const { revision } = node.view();
      checkers.stalenessChecker.checkSample({
        node: node.status().id,
        ageMs: node.stateAgeMs(),
        revision,
        leader,
        membership,
        localMs: machine.localMs,
        clockAheadMsMax: machine.clockAheadMsMax,
        nowMs: world.nowMs,
        allowedLagMs: getLagMsMax(cluster),
      });
    });
  }
}

/**
 * Returns the maximum lag of a node that has caught up and is in contact with the leader, or `null`
 * if there is no bound. A bound exists only if the network has no faults and no node was paused
 * with unread messages.
 */
function getLagMsMax({ coverageCounts, hadNetworkFault, plan }: SimCluster): number | null {
  const { net, timing } = plan.shape;
  const isFair = !hadNetworkFault && net.lossPercent === 0 && net.tailPercent === 0;
  if (!isFair || coverageCounts.pauses > 0) return null;
  return 2 * timing.electionTimeoutTicks * timing.tickMs;
}
