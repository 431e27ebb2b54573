// Detects states in which the cluster cannot make progress without an operator.
import { isVoter, type Membership, type NodeId } from '../src/base/index.ts';
import type { RaftView } from '../src/core/raft/index.ts';
import type { NodeStatus } from '../src/server/node/index.ts';
import type { Machine } from './machine.ts';

/**
 * Returns true if an unfinished membership change prevents any election among the `core` machines
 * (those that stay up).
 *
 * This happens when some nodes have an uncommitted joint membership in their logs and need the vote
 * of a node with a newer log. That node does not campaign, because its own log says that it is not
 * a voter, and all other logs are older. Raft can only recover when the absent nodes return (see
 * the limits on the invariants page).
 * @param wereRolledBack true if voters were restarted on outdated copies of their data directories.
 * They may have lost a whole membership change, and request votes from former members.
 */
export function isBlockedByMembershipChange(
  core: readonly Machine[],
  wereRolledBack = false,
): boolean {
  const views: { readonly id: NodeId; readonly raft: RaftView; readonly members: Membership }[] =
    [];
  for (const { nodeId, node, isUp } of core) {
    if (nodeId === null || node === null || !isUp) continue;
    const { raft, membership } = node.status();
    views.push({ id: nodeId, raft, members: membership });
  }
  if (!wereRolledBack && !views.some(({ raft }) => raft.membership.outgoing !== null)) return false;
  return !views.some((candidate) => {
    const { voters, outgoing } = candidate.raft.membership;
    const grants = (voter: NodeId): boolean =>
      views.some(({ id, raft }) => id === voter && !isNewer(raft, candidate.raft));
    const hasNoDoubt = (voter: NodeId): boolean =>
      views.some(({ id, raft }) => id === voter && !mayHaveLostNewerEntries(raft, candidate.raft));
    const wins = (half: readonly NodeId[]): boolean => {
      const granted = half.filter(grants);
      return granted.length === half.length || granted.filter(hasNoDoubt).length * 2 > half.length;
    };
    // A node also campaigns if it is a voter in the last committed membership.
    const campaigns = [candidate.raft.membership, candidate.members].some((m) =>
      isVoter(m, candidate.id),
    );
    return campaigns && wins(voters) && (outgoing === null || wins(outgoing));
  });
}

const isNewer = (
  { lastPosition: a }: Pick<RaftView, 'lastPosition'>,
  { lastPosition: b }: Pick<RaftView, 'lastPosition'>,
): boolean => a.term > b.term || (a.term === b.term && a.index > b.index);

/**
 * Returns true if the voter may have lost entries newer than the candidate's log. Its vote then
 * counts only if the election is unanimous.
 */
const mayHaveLostNewerEntries = ({ suspect }: RaftView, { lastPosition }: RaftView): boolean =>
  suspect !== null && isNewer({ lastPosition: suspect }, { lastPosition });

/**
 * Returns the voter sets in the most up-to-date log of any participating node: two sets for a joint
 * membership.
 */
export function votersInNewestLog(machines: readonly Machine[]): (readonly NodeId[])[] {
  const [newest] = machines
    .flatMap(({ node, isUp }) => (isUp && node !== null ? [node.status()] : []))
    .filter(({ isDataDirectoryReverted }) => !isDataDirectoryReverted)
    .sort(({ raft: a }, { raft: b }) => (isNewer(a, b) ? -1 : 1));
  if (newest === undefined) return [];
  const { voters, outgoing } = newest.raft.membership;
  return outgoing === null ? [voters] : [voters, outgoing];
}

/**
 * Returns true if every known voter is absent or runs on an outdated copy of its data directory. No
 * node can then tell what they lost, so an operator must decide.
 */
export function areAllVotersAbsentOrRolledBack(core: readonly Machine[]): boolean {
  const known = getStatuses(core);
  const copies = new Set(
    known.flatMap(({ id, isDataDirectoryReverted }) => (isDataDirectoryReverted ? [id] : [])),
  );
  const away = (id: NodeId): boolean => known.every((other) => other.id !== id);
  return (
    copies.size > 0 &&
    known.every((one) => getVoters(one).every((id) => copies.has(id) || away(id)))
  );
}

/**
 * Returns true if the cluster's only voter runs on two machines, one of them with a copy of its
 * data directory. No peer exists that could detect the duplicate.
 */
export function isSoleVoterDuplicated(core: readonly Machine[]): boolean {
  const known = getStatuses(core);
  return known.some(
    (one) =>
      getVoters(one).every((id) => id === one.id) &&
      known.filter(({ id }) => id === one.id).length > 1,
  );
}

const getStatuses = (core: readonly Machine[]): NodeStatus[] =>
  core.flatMap(({ node, isUp }) => (isUp && node !== null ? [node.status()] : []));

const getVoters = ({ raft: { membership } }: NodeStatus): readonly NodeId[] => [
  ...membership.voters,
  ...(membership.outgoing ?? []),
];

/**
 * Returns true if the machine knows no current address of any peer, because the peers have been
 * talking to a duplicate of its node that runs on a copied data directory. An operator must give it
 * their addresses.
 */
export const isOutOfReach = (machine: Machine, core: readonly Machine[]): boolean => {
  const members = machine.node?.status().raft.membership.addresses.values() ?? [];
  const known = [...machine.joinAddresses, ...members];
  return !core.some((one) => one !== machine && known.includes(one.address));
};

/**
 * Returns true if the data exceeds a storage quota that was published by a member that is now lost,
 * or cut off from the leader and unable to publish a new one. The quota applies until an operator
 * removes that member.
 */
export function isPermanentlyFull(core: readonly Machine[]): boolean {
  return core.some(({ node }) => {
    const memory = node?.status().memory ?? null;
    if (memory === null || memory.usedBytes < memory.quotaBytes) return false;
    const limiting = getStatuses(core).find(({ id }) => id === memory.limitedBy);
    if (limiting === undefined) return true;
    return limiting.raft.leader === null && node?.status().raft.leader !== null;
  });
}

/** Returns true if the machines that stay cannot take writes without an operator. */
export const needsOperatorToProgress = (
  core: readonly Machine[],
  wereRolledBack: boolean,
): boolean =>
  isBlockedByMembershipChange(core, wereRolledBack) ||
  areAllVotersAbsentOrRolledBack(core) ||
  isSoleVoterDuplicated(core) ||
  isPermanentlyFull(core);
