// Checks that keep a node from joining where etcd's procedures would otherwise cost the cluster a voter.
import {
  ClusterError,
  decodeUtf8,
  formatShellCommand,
  isMember,
  isVoter,
  type NodeId,
} from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { etcdDigestFile, etcdSourceFile, rosterFile } from '../../../core/paths/index.ts';
import { parseRoster, toEtcdId } from '../../../core/roster/index.ts';
import type { InstanceDeps } from '../types.ts';

/** The node would stay a spare beside the member that it was, which is never removed. */
export class OccupiedAddressError extends ClusterError {
  constructor({ address, options }: InstanceDeps, memberId: bigint) {
    const { etcdName = 'NAME', etcdPeerUrls = [] } = options;
    const add = formatShellCommand([
      'etcdctl',
      'member',
      'add',
      etcdName,
      '--peer-urls',
      etcdPeerUrls.join(),
    ]);
    super(
      'ERR_MEMBERSHIP_REFUSED',
      `The member at ${address} has already been bootstrapped, but its data is not in "${options.dataDirectory}". If the data is lost, run "etcdctl member remove ${memberId.toString(16)}" and "${add}", and start this node with the variables that the second command prints`,
    );
  }
}

/**
 * Checks the cluster before a node asks to be added.
 *
 * @throws `OccupiedAddressError`; ERR_UNREACHABLE if the node has a restored snapshot, and must wait for
 * the cluster that starts from it.
 */
export async function checkMayJoin(
  deps: InstanceDeps,
  self: NodeId,
  client: Client,
  call: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<void> {
  const { initialEtcdData, needsVacantAddress, silenceMs } = deps.options;
  const mustBeVacant = needsVacantAddress === true && silenceMs === 0;
  if (initialEtcdData === undefined && !mustBeVacant) return;
  // This read is linearizable, so the membership below reflects a removal that has just returned.
  const roster = parseRoster((await client.get(rosterFile, call))?.body);
  const { membership } = await client.admin.members(call);
  if (isMember(membership, self)) return;
  const findEntry = (id: NodeId) => roster.entries.find(({ nodeId }) => nodeId === id);
  const [occupant] =
    [...membership.addresses].find(
      ([id, address]) =>
        address.toLowerCase() === deps.address.toLowerCase() &&
        !roster.removedNodeIds.includes(id) &&
        (isVoter(membership, id) || findEntry(id) !== undefined),
    ) ?? [];
  if (initialEtcdData === undefined) {
    if (occupant === undefined) return;
    throw new OccupiedAddressError(deps, findEntry(occupant)?.memberId ?? toEtcdId(occupant));
  }
  // An occupant reveals an earlier cluster that started from the same snapshot.
  const source = occupant === undefined ? await client.get(etcdSourceFile, call) : null;
  if (source !== null && decodeUtf8(source.body) === initialEtcdData.description) {
    // The data of release 0.4.0 has no digest.
    const digest = await client.get(etcdDigestFile, call);
    if (digest === null || decodeUtf8(digest.body) === initialEtcdData.digest) return;
  }
  throw new ClusterError(
    'ERR_UNREACHABLE',
    `the running cluster did not start from this restore of "${initialEtcdData.path}". To roll it back, restore that snapshot on every member, and give any backup an empty store. To replace only this member, use "etcdctl member remove", "etcdctl member add" and an empty data directory`,
  );
}
