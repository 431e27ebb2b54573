// Each change of a member is one transaction on the roster and the slots. The autopilot does the
// rest, so a change that has been committed completes even if this node or the leader fails.
import {
  ClusterError,
  isMember,
  isVoter,
  limits,
  majority,
  type NodeId,
} from '../../../../base/index.ts';
import {
  assignSlot,
  createReservation,
  createRosterWrite,
  deleteSlot,
  describeUnstarted,
  getAddress,
  type ListedMember,
  listEtcdMembers,
  listPeerAddresses,
  normalisePeerUrls,
  type Roster,
  type RosterContents,
  type RosterEntry,
  readRoster,
} from '../../../../core/roster/index.ts';
import type { Command, TreeState } from '../../../../core/tree/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type RequestOf,
} from '../../../../protocol/etcd/index.ts';
import type { MemberHealth } from '../../../../protocol/native/index.ts';
import { CallError, type OperatorCall } from './operator-call.ts';

const idBytes = 10;

function fail(error: EtcdError): never {
  throw new CallError(error);
}

function failPrecondition(reason: string): never {
  fail({ code: grpcCodes.failedPrecondition, message: `etcdserver: ${reason}` });
}

export async function addMember(
  call: OperatorCall,
  request: RequestOf<'memberAdd'>,
): Promise<ListedMember> {
  const entry = createReservation(
    call.context.server.environment.random.bytes(idBytes),
    normalisePeerUrls(request.peerUrls) ?? fail(etcdErrors.memberBadUrls),
    request.isLearner ? 'learner' : 'voter',
  );
  await changeRoster(call, (state, roster) => {
    const reservations = roster.entries.filter(({ nodeId }) => nodeId === null);
    if (state.membership.addresses.size + reservations.length >= limits.membersMax)
      failPrecondition(
        `a cluster can have at most ${limits.membersMax} members, including unstarted ones; remove one first`,
      );
    return createRosterWrite(state, withEntry(state, roster, entry));
  });
  return describeUnstarted(entry);
}

export async function updateMember(
  call: OperatorCall,
  request: RequestOf<'memberUpdate'>,
): Promise<void> {
  const peerUrls = normalisePeerUrls(request.peerUrls) ?? fail(etcdErrors.memberBadUrls);
  await changeRoster(call, (state, roster) => {
    const { id: memberId, nodeId } =
      findMember(state, request.id) ?? fail(etcdErrors.memberNotFound);
    const addedAs = roster.entries.find((entry) => entry.memberId === memberId)?.addedAs ?? null;
    const addressWhenListed = nodeId === null ? '' : getAddress(state, nodeId);
    const entry = { memberId, peerUrls, addedAs, nodeId, addressWhenListed };
    return createRosterWrite(state, withEntry(state, roster, entry));
  });
}

/** Resolves once the member votes. */
export async function promoteMember(call: OperatorCall, id: bigint): Promise<void> {
  await changeRoster(call, async (state, roster) => {
    const { isLearner, nodeId } = findMember(state, id) ?? fail(etcdErrors.memberNotFound);
    if (!isLearner) fail(etcdErrors.memberNotLearner);
    if (nodeId === null || !isInSync(call, (await queryLeader(call)).get(nodeId)))
      fail(etcdErrors.learnerNotReady);
    const slots =
      assignSlot(state, nodeId) ??
      failPrecondition(
        `a cluster can have at most ${limits.votersMax} voters and ${limits.slotsMax} slots; remove one first`,
      );
    return createRosterWrite(state, roster, slots);
  });
  await call.waitUntil(() => findMember(call.context.node.view(), id)?.isLearner === false);
}

/** Resolves once the member has left, so that the operator can switch it off. */
export async function removeMember(call: OperatorCall, id: bigint): Promise<void> {
  const before = await changeRoster(call, async (state, roster) => {
    const member = findMember(state, id) ?? fail(etcdErrors.memberNotFound);
    const { nodeId } = member;
    const next = withRemoval(state, roster, member);
    if (nodeId === null) return createRosterWrite(state, next);
    const slots = deleteSlot(state, nodeId) ?? fail(etcdErrors.notEnoughStarted);
    if (isVoter(state.membershipInForce, nodeId)) {
      const remaining = state.membershipInForce.voters.filter(
        (voter) => !next.removedNodeIds.includes(voter),
      );
      const healthById = await queryLeader(call);
      const available = remaining.filter((voter) => isAvailable(call, healthById.get(voter)));
      if (available.length < majority(remaining.length)) fail(etcdErrors.unhealthy);
    }
    return createRosterWrite(state, next, slots);
  });
  // Having no vote is not enough, because the leader may just have decided to promote the node.
  const nodeId = findMember(before, id)?.nodeId ?? (await removeLateJoiner(call, before));
  if (nodeId) await call.waitUntil(() => hasLeft(call, nodeId));
}

/** Marks a node as removed if it joined while its reservation was being removed, and returns it. */
async function removeLateJoiner(call: OperatorCall, before: TreeState): Promise<NodeId | null> {
  const after = await call.readState();
  const { removedAddresses } = readRoster(after);
  const joiner = after.membership.learners.find(
    (id) => !isMember(before.membership, id) && removedAddresses.includes(getAddress(after, id)),
  );
  if (joiner === undefined) return null;
  await changeRoster(call, (state, roster) =>
    createRosterWrite(state, { ...roster, removedNodeIds: [...roster.removedNodeIds, joiner] }),
  );
  return joiner;
}

async function hasLeft({ context: { node, server } }: OperatorCall, id: NodeId): Promise<boolean> {
  const { membership } = node.view();
  if (!isMember(membership, id)) return true;
  if (id !== node.id || isVoter(membership, id)) return false;
  // A node may never receive the entry that removes it.
  const leader = await server.queryLeaderHealth();
  return leader?.changePending === false && leader.members.every((member) => member.id !== id);
}

/** Resolves once this node knows that the member leads. As in etcd, only the leader accepts the call. */
export async function moveLeader(call: OperatorCall, id: bigint): Promise<void> {
  const { node } = call.context;
  if (!node.isLeader()) fail(etcdErrors.notLeader);
  const member = findMember(node.view(), id);
  if (!member?.nodeId || member.isLearner) fail(etcdErrors.badTransferee);
  if (member.nodeId === node.id) return;
  const { nodeId } = member;
  await call
    .write(() => node.transferLeadership(nodeId))
    .catch((error: unknown) => {
      if (error instanceof ClusterError && error.code === 'ERR_MEMBERSHIP_REFUSED')
        fail(etcdErrors.unhealthy);
      throw error;
    });
  await call.waitUntil(() => node.status().raft.leader === nodeId);
}

/**
 * Commits the write that `plan` returns, and plans again if another change came first. Returns the
 * state on which the committed write was based.
 */
async function changeRoster(
  call: OperatorCall,
  plan: (state: TreeState, roster: Roster) => Command | Promise<Command>,
): Promise<TreeState> {
  for (;;) {
    const state = await call.readState();
    if (await call.tryCommit(await plan(state, readRoster(state)))) return state;
  }
}

const findMember = (state: TreeState, id: bigint): ListedMember | undefined =>
  listEtcdMembers(state).find((member) => member.id === id);

function withEntry(state: TreeState, roster: Roster, entry: RosterEntry): RosterContents {
  const addresses = listPeerAddresses(entry.peerUrls);
  const used = listOtherAddresses(state, roster, describeUnstarted(entry));
  if (addresses.some((address) => used.includes(address))) fail(etcdErrors.peerUrlExists);
  return {
    entries: [...roster.entries.filter(({ memberId }) => memberId !== entry.memberId), entry],
    removedNodeIds: roster.removedNodeIds,
    removedAddresses: roster.removedAddresses.filter((address) => !addresses.includes(address)),
  };
}

function withRemoval(state: TreeState, roster: Roster, member: ListedMember): RosterContents {
  const nodeIds = member.nodeId === null ? [] : [member.nodeId];
  const used = listOtherAddresses(state, roster, member);
  const freed = [
    ...listPeerAddresses(member.peerUrls),
    ...nodeIds.map((id) => getAddress(state, id)),
  ].filter((address) => !used.includes(address));
  return {
    // A node keeps its member id until it has left.
    entries: roster.entries.filter(
      ({ memberId, nodeId }) => memberId !== member.id || nodeId !== null,
    ),
    removedNodeIds: [...new Set([...roster.removedNodeIds, ...nodeIds])],
    removedAddresses: [...new Set([...roster.removedAddresses, ...freed])],
  };
}

/** Includes the addresses of members that do not serve the etcd API. */
function listOtherAddresses(state: TreeState, roster: Roster, member: ListedMember): string[] {
  const listed = listEtcdMembers(state, roster).filter(({ id }) => id !== member.id);
  const nodeIds = [...state.membership.addresses.keys()].filter(
    (id) => id !== member.nodeId && !roster.removedNodeIds.includes(id),
  );
  return [
    ...listed.flatMap(({ peerUrls }) => listPeerAddresses(peerUrls)),
    ...nodeIds.map((id) => getAddress(state, id)),
  ];
}

async function queryLeader({ context }: OperatorCall): Promise<Map<NodeId, MemberHealth>> {
  const { members } = (await context.server.queryLeaderHealth()) ?? fail(etcdErrors.noLeader);
  return new Map(members.map((member) => [member.id, member]));
}

const isRecent = ({ context }: OperatorCall, ms: number | null): boolean =>
  ms !== null && ms < limits.memberAvailableMs * context.node.timeoutScale;

const isAvailable = (call: OperatorCall, member: MemberHealth | undefined): boolean =>
  member !== undefined && member.matchedIndex !== null && isRecent(call, member.silentMs);

const isInSync = (call: OperatorCall, member: MemberHealth | undefined): boolean =>
  isAvailable(call, member) && member?.flow === 'replicate' && isRecent(call, member.behindMs);
