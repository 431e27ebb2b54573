import { alignDelay } from '../../../io/async/index.ts';
import type { Node } from '../../node/index.ts';
import { queryCluster } from '../query.ts';
import { configuredAddresses, type InstanceDeps } from '../types.ts';
import { ListedAddress } from './listed-address.ts';

const checkIntervalMs = 500;
/** A correct address becomes wrong only if the node learns of a later entry that changed it. */
const settledCheckIntervalMs = 2000;

/** Keeps this node's address in the membership correct, until `isOver` returns true. */
export async function keepAddressCurrent(
  node: Node,
  deps: InstanceDeps,
  isOver: () => boolean,
): Promise<void> {
  const listed = deps.options.followsMemberList ? new ListedAddress(deps, node) : null;
  while (!isOver()) {
    const before = node.status().raft.membership.addresses.get(node.id);
    const isSettled = listed === null && before === deps.address;
    try {
      if (before !== undefined && !isSettled && mayUpdateAddress(node)) {
        const address = listed ? await listed.choose(before) : deps.address;
        if (address !== before && !isOver()) await setAddress(node, deps, address, before);
      }
    } catch (error) {
      deps.logger.debug({ error: String(error) }, 'failed to update the address, will retry');
    }
    const delayMs = isSettled ? settledCheckIntervalMs : checkIntervalMs;
    const { clock } = deps.env;
    await new Promise<void>((resolve) => clock.after(alignDelay(clock, delayMs), resolve));
  }
}

async function setAddress(
  node: Node,
  deps: InstanceDeps,
  address: string,
  before: string,
): Promise<void> {
  const members = node.status().raft.membership.addresses.values();
  // Include the configured addresses, because all known members may be gone.
  const addresses = [...new Set([...members, ...configuredAddresses(deps.options), address])];
  // If this directory is a copy, the original has the same node id, and may run at the old address.
  const { lineage } = node.view();
  await queryCluster(deps, node.id, { addresses, lineage }, async (client) => {
    if (!mayUpdateAddress(node)) return;
    await client.admin.changeMembership({ kind: 'setAddress', id: node.id, address }, null);
    deps.logger.info({ address, before }, 'address changed');
  });
}

/**
 * Returns false while this data directory may have been copied from another node, because that node
 * may still be running at the recorded address.
 */
function mayUpdateAddress(node: Node): boolean {
  const { awaitedConfirmers, isDataDirectoryReverted } = node.status();
  return awaitedConfirmers === null && !isDataDirectoryReverted;
}
