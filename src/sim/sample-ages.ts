import type { SimCluster } from './cluster.ts';

/** Queries every node for the staleness of its state, as a client would. */
export function sampleAges(cluster: SimCluster): void {
  const { checkers, machines, oldCopies, world } = cluster;
  for (const machine of machines) {
    const { life } = machine;
    if (life === null || !oldCopies.isChecked(life)) continue;
    machine.ask((node) => {
      // A paused node runs this callback later, so check again.
      if (!oldCopies.isChecked(life)) return;
      const { leader, membership } = node.status().raft;
      const { revision } = node.view();
      checkers.ages.sampled({
        node: node.status().id,
        ageMs: node.ageMs(),
        revision,
        leader,
        membership,
        localMs: machine.localMs,
        aheadMs: machine.aheadMs,
        nowMs: world.nowMs,
        lagMs: getLagMsMax(cluster),
      });
    });
  }
}

/**
 * Returns the maximum lag of a node that has caught up and is in contact with the leader, or `null`
 * if there is no bound. A bound exists only if the network has no faults and no node was paused
 * with unread messages.
 */
function getLagMsMax({ happened, hadNetworkFault, plan }: SimCluster): number | null {
  const { net, timing } = plan.shape;
  const isFair = !hadNetworkFault && net.lossPercent === 0 && net.tailPercent === 0;
  if (!isFair || happened.pauses > 0) return null;
  return 2 * timing.electionTimeoutTicks * timing.tickMs;
}
