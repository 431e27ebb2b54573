import type { Node } from '../node/index.ts';
import { ask } from './ask.ts';
import { hintsOf, type LifeParts } from './types.ts';

const againMs = 500;

/**
 * Updates this node's address in the membership whenever it differs from the listening address,
 * until `isOver` returns true.
 */
export async function readdress(node: Node, life: LifeParts, isOver: () => boolean): Promise<void> {
  if (isOver()) return;
  const { world, address, options, logger } = life;
  const { addresses: members } = node.status().raft.membership;
  const before = members.get(node.id);
  if (before !== undefined && before !== address && mayTell(node)) {
    // Include the configured addresses, because all known members may be gone.
    const addresses = [...new Set([...members.values(), ...hintsOf(options), address])];
    try {
      await ask(life, node.id, { addresses }, async (client) => {
        if (!mayTell(node)) return;
        await client.changeMembership({ kind: 'setAddress', id: node.id, address }, null);
        logger.info({ address, before }, 'address changed');
      });
    } catch (error) {
      logger.debug({ error: String(error) }, 'failed to update the address, will retry');
    }
  }
  world.clock.after(againMs, () => void readdress(node, life, isOver));
}

/**
 * Returns false while this data directory may be a copy, because the original node may still be
 * running at the recorded address.
 */
function mayTell(node: Node): boolean {
  const { waitsFor, isOlderCopy } = node.status();
  return waitsFor === null && !isOlderCopy;
}
