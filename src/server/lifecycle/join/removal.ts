// A removed node rejoins under a new id, unless it was removed through the etcd API.

import {
  ClusterError,
  encodeBase32,
  type Lineage,
  type NodeId,
  nodeId,
  sameLineage,
} from '../../../base/index.ts';
import { rosterFile } from '../../../core/paths/index.ts';
import { parseRoster } from '../../../core/roster/index.ts';
import type { Random } from '../../../io/interfaces/index.ts';
import type { RejoinNote } from '../../wal/index.ts';
import { queryWithLeader, scaleTimeout } from '../query.ts';
import type { InstanceDeps } from '../types.ts';

const idBytes = 10;
const queryTimeoutMs = 3000;

export class PermanentRemovalError extends ClusterError {
  constructor(address: string) {
    super(
      'ERR_MEMBERSHIP_REFUSED',
      // Scripts search for these words of etcd.
      `Cannot run at ${address}: the member has been permanently removed from the cluster; to bring it back, run "etcdctl member add" unless you already have, and start it with an empty data directory`,
    );
  }
}

export const generateNodeId = (random: Random): NodeId =>
  nodeId(encodeBase32(random.bytes(idBytes)));

/**
 * Asks the other members whether `self` has been removed. Returns the cluster's lineage if so, or
 * `null` if it is still a member. A notice from a single peer is not enough to set data aside.
 *
 * @param known the lineage recorded in the data directory, or `null` if there is none.
 * @throws ERR_WRONG_CLUSTER if a different cluster responds, for example at a reused address;
 * `PermanentRemovalError` if the node must not rejoin.
 */
export const confirmRemoved = (
  deps: InstanceDeps,
  self: NodeId,
  known: Lineage | null,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<Lineage | null> =>
  queryWithLeader(deps, self, { addresses, signal }, async (client) => {
    const timeoutMs = scaleTimeout(deps, queryTimeoutMs);
    // A linearizable read proves that the responding node is in the majority and up to date.
    await client.revision({ timeoutMs });
    const { membership, lineage } = await client.admin.members({ timeoutMs });
    if (known !== null && (lineage === null || !sameLineage(known, lineage))) {
      throw new ClusterError(
        'ERR_WRONG_CLUSTER',
        'Cannot confirm the removal: the address belongs to another cluster',
      );
    }
    const isRemoved = membership.voters.length > 0 && !membership.addresses.has(self);
    if (!isRemoved) return null;
    const roster = parseRoster((await client.get(rosterFile, { timeoutMs }))?.body);
    if (roster.removedNodeIds.includes(self)) throw new PermanentRemovalError(deps.address);
    return lineage;
  });

/** Creates the record that a removed node needs to rejoin its cluster under a new id. */
export const createRejoinNote = (
  { options, env }: InstanceDeps,
  lineage: Lineage,
  addresses: readonly string[],
): RejoinNote => ({
  lineage,
  clusterName: options.clusterName,
  addresses: addresses.slice(0, 255),
  nodeId: generateNodeId(env.random),
});
