import { isVoter, limits } from '../../base/index.ts';
import { firstObstacle } from '../../core/health/index.ts';
import { nodeFile } from '../../core/paths/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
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
    if (firstObstacle(obstacles, 'etcdStarted') === null) {
      servingSinceMs ??= clock.now();
      const hasFinalRole = isVoter(membership, node.id) || membership.parked.includes(node.id);
      const isListed = hasFinalRole && files.has(nodeFile(node.id, 'etcd'));
      if (isListed || clock.now() - servingSinceMs > promotionWaitMs * node.timeoutScale)
        return instance;
    }
    await pause(clock, pollMs, signal).catch(() => {});
  }
  return null;
}

/**
 * Logs the lines of etcd that scripts wait for. They take a connected peer as proof of membership, so
 * that line is not logged with each link, which a removed node can open too.
 */
export function logEtcdReady(
  logger: Logger,
  { node }: NodeInstance | ReplicaInstance,
  urls: readonly string[],
): void {
  const { peers, raft } = node.status();
  for (const { id, address, trouble } of peers) {
    if (id === raft.leader || (raft.role === 'leader' && trouble === null))
      logger.info({ peer: id, address }, 'established TCP streaming connection with remote peer');
  }
  logger.info({ urls }, 'ready to serve client requests');
}
