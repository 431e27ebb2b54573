import { isVoter, limits } from '../../base/index.ts';
import { firstObstacle } from '../../core/health/index.ts';
import { nodeFile } from '../../core/paths/index.ts';
import { pause } from '../../io/async/index.ts';
import { systemClock } from '../../io/system/index.ts';
import type { NodeInstance, ReplicaInstance } from '../lifecycle/index.ts';

const pollMs = 25;
/** A member that has not been promoted by then is a spare. */
const promotionWaitMs = 5 * limits.promoteAfterMs;

/**
 * Waits until the node serves etcd clients and is in the member list with its final role. Resolves
 * with its instance, or with `null` if it stops first.
 */
export async function waitForEtcd(
  getInstance: () => NodeInstance | ReplicaInstance,
  signal: AbortSignal,
): Promise<NodeInstance | ReplicaInstance | null> {
  const clock = systemClock();
  let servingSinceMs: number | null = null;
  while (!signal.aborted) {
    const instance = getInstance();
    const { node, server } = instance;
    const { etcd, files, membership } = node.view();
    const obstacles = server.obstacles(etcd === null || node.stateAgeMs() === null);
    if (firstObstacle(obstacles, 'etcdReady') === null) {
      servingSinceMs ??= clock.now();
      const hasFinalRole = isVoter(membership, node.id) || membership.parked.includes(node.id);
      const isListed = hasFinalRole && files.has(nodeFile(node.id, 'etcd'));
      if (isListed || clock.now() - servingSinceMs > promotionWaitMs) return instance;
    }
    await pause(clock, pollMs, signal).catch(() => {});
  }
  return null;
}
