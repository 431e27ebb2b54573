import type { Cluster } from './cluster.ts';

/** Queries every node for the staleness of its state, as a client would. */
export function askAges(cluster: Cluster): void {
  const { checkers, machines, oldCopies, world } = cluster;
  for (const machine of machines) {
    const { life } = machine;
    if (life === null || !oldCopies.isHeard(life)) continue;
    machine.ask((node) => {
      // A paused node runs this callback later, so check again.
      if (!oldCopies.isHeard(life)) return;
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
        lagMs: lagMsOf(cluster),
      });
    });
  }
}

/**
 * Returns the maximum lag of a node that has caught up and is in contact with the leader, or `null`
 * if there is no bound. A bound exists only if the network has no faults and no node was paused
 * with unread messages.
 */
function lagMsOf({ happened, netTouched, plan }: Cluster): number | null {
  const { net, timing } = plan.shape;
  const isFair = !netTouched && net.lossPercent === 0 && net.tailPercent === 0;
  if (!isFair || happened.pauses > 0) return null;
  return 2 * timing.electionTimeoutTicks * timing.tickMs;
}
