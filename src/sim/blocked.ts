// Where nobody can go on, and who votes there.
import { isVoter, type Membership, type NodeId } from '../base/index.ts';
import type { NodeStatus } from '../node/index.ts';
import type { RaftView } from '../raft/index.ts';
import type { Machine } from './machine.ts';

/**
 * Whether a joint membership that is not committed stands in the log of one of the core, and no node of the
 * core could win an election: whoever has it needs the vote of one whose log is newer, that one is no voter
 * by its own log and does not ask, and the log of the rest is older. Raft knows no way out but the return
 * of those that are away (docs/invariants.md, "What does not hold").
 *
 * @param haveForgotten  voters were put back on older copies: they may have lost a whole change, and ask those who left.
 */
export function isBlockedByChange(core: readonly Machine[], haveForgotten = false): boolean {
  const views: { readonly id: NodeId; readonly raft: RaftView; readonly members: Membership }[] =
    [];
  for (const { id, node, isUp } of core) {
    if (id === null || node === null || !isUp) continue;
    const { raft, members } = node.status();
    views.push({ id, raft, members });
  }
  if (!haveForgotten && !views.some(({ raft }) => raft.membership.outgoing !== null)) return false;
  return !views.some((candidate) => {
    const { voters, outgoing } = candidate.raft.membership;
    const grants = (voter: NodeId): boolean =>
      views.some(({ id, raft }) => id === voter && !isNewer(raft, candidate.raft));
    const isSure = (voter: NodeId): boolean =>
      views.some(({ id, raft }) => id === voter && !isInDoubt(raft, candidate.raft));
    const wins = (half: readonly NodeId[]): boolean => {
      const granted = half.filter(grants);
      return granted.length === half.length || granted.filter(isSure).length * 2 > half.length;
    };
    // By the last committed membership, too, it may ask.
    const asks = [candidate.raft.membership, candidate.members].some((m) =>
      isVoter(m, candidate.id),
    );
    return asks && wins(voters) && (outgoing === null || wins(outgoing));
  });
}

const isNewer = (
  { last: a }: Pick<RaftView, 'last'>,
  { last: b }: Pick<RaftView, 'last'>,
): boolean => a.term > b.term || (a.term === b.term && a.index > b.index);

/** Its vote for such a log counts only where all others give theirs. */
const isInDoubt = ({ suspect }: RaftView, { last }: RaftView): boolean =>
  suspect !== null && isNewer({ last: suspect }, { last });

/** The voters by the newest log of those that take part, in both halves of a joint membership. */
export function votersInNewestLog(machines: readonly Machine[]): (readonly NodeId[])[] {
  const [newest] = machines
    .flatMap(({ node, isUp }) => (isUp && node !== null ? [node.status()] : []))
    .filter(({ isOlderCopy }) => !isOlderCopy)
    .sort(({ raft: a }, { raft: b }) => (isNewer(a, b) ? -1 : 1));
  if (newest === undefined) return [];
  const { voters, outgoing } = newest.raft.membership;
  return outgoing === null ? [voters] : [voters, outgoing];
}

/**
 * Whether all voters that anybody knows are on older copies of their folders, or not there: what they forgot nobody can
 * show, and an operator decides.
 */
export function areOnlyCopies(core: readonly Machine[]): boolean {
  const known = statusesOf(core);
  const copies = new Set(known.flatMap(({ id, isOlderCopy }) => (isOlderCopy ? [id] : [])));
  const away = (id: NodeId): boolean => known.every((other) => other.id !== id);
  return (
    copies.size > 0 && known.every((one) => votersOf(one).every((id) => copies.has(id) || away(id)))
  );
}

/** Whether the only voter runs on two machines: nobody can tell it from its copy. */
export function isAloneTwice(core: readonly Machine[]): boolean {
  const known = statusesOf(core);
  return known.some(
    (one) =>
      votersOf(one).every((id) => id === one.id) &&
      known.filter(({ id }) => id === one.id).length > 1,
  );
}

const statusesOf = (core: readonly Machine[]): NodeStatus[] =>
  core.flatMap(({ node, isUp }) => (isUp && node !== null ? [node.status()] : []));

const votersOf = ({ raft: { membership } }: NodeStatus): readonly NodeId[] => [
  ...membership.voters,
  ...(membership.outgoing ?? []),
];

/**
 * Where it looks for the others nobody is any more, and they are linked with a copy of it instead: only an operator can
 * tell it where they are.
 */
export const isOutOfReach = (machine: Machine, core: readonly Machine[]): boolean => {
  const members = machine.node?.status().raft.membership.addresses.values() ?? [];
  const known = [...machine.attach, ...members];
  return !core.some((one) => one !== machine && known.includes(one.address));
};

/** A member that is gone published an exceeded quota, which applies until an operator removes that member. */
export function isFullForGood(core: readonly Machine[]): boolean {
  return core.some(({ node }) => {
    const memory = node?.status().memory ?? null;
    if (memory === null || memory.usedBytes < memory.quotaBytes) return false;
    return !core.some((other) => other.node?.id === memory.limitedBy);
  });
}

/** Returns true if the machines that stay cannot take writes without an operator. */
export const isBlocked = (core: readonly Machine[], haveForgotten: boolean): boolean =>
  isBlockedByChange(core, haveForgotten) ||
  areOnlyCopies(core) ||
  isAloneTwice(core) ||
  isFullForGood(core);
