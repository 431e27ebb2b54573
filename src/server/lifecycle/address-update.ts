import type { Node } from '../node/index.ts';
import { queryCluster } from './query.ts';
import { configuredAddresses, type InstanceDeps } from './types.ts';

const checkIntervalMs = 500;

/**
 * Updates this node's address in the membership whenever it differs from the listening address,
 * until `isOver` returns true.
 */
export async function keepAddressCurrent(
  node: Node,
  deps: InstanceDeps,
  isOver: () => boolean,
): Promise<void> {
  if (isOver()) return;
  const { env, address, options, logger } = deps;
  const { addresses: members } = node.status().raft.membership;
  const before = members.get(node.id);
  if (before !== undefined && before !== address && mayUpdateAddress(node)) {
    // Include the configured addresses, because all known members may be gone.
    const addresses = [...new Set([...members.values(), ...configuredAddresses(options), address])];
    try {
      await queryCluster(deps, node.id, { addresses }, async (client) => {
        if (!mayUpdateAddress(node)) return;
        await client.changeMembership({ kind: 'setAddress', id: node.id, address }, null);
        logger.info({ address, before }, 'address changed');
      });
    } catch (error) {
      logger.debug({ error: String(error) }, 'failed to update the address, will retry');
    }
  }
  env.clock.after(checkIntervalMs, () => void keepAddressCurrent(node, deps, isOver));
}

/**
 * Returns false while this data directory may have been copied from another node, because that node
 * may still be running at the recorded address.
 */
function mayUpdateAddress(node: Node): boolean {
  const { awaitedConfirmers, isDataDirectoryOutdated } = node.status();
  return awaitedConfirmers === null && !isDataDirectoryOutdated;
}
