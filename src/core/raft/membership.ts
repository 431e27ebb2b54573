// Membership changes, one at a time. A change of voters appends a joint entry and then a final
// entry (thesis 4.3).
import type { Membership, NodeId } from '../../base/index.ts';
import {
  assert,
  isJoint,
  isLearner,
  isMember,
  isVoter,
  listMembers,
  toFinalMembership,
} from '../../base/index.ts';
import { completeRequest, rejectRequest } from './output.ts';
import { isCaughtUp, isRecentlyActive } from './progress.ts';
import { hasQuorum } from './quorum.ts';
import type { Leader } from './replication.ts';
import { appendAsLeader, commitByCounting, syncProgress } from './replication.ts';
import { becomeFollower } from './roles.ts';
import type { RaftState } from './state.ts';
import {
  committedMembership,
  effectiveMembership,
  isChangePending,
  isEstablishedLeader,
} from './state.ts';
import type { Entry, Input, MembershipChange, RefusalReason } from './types.ts';

type ChangeOf<K extends MembershipChange['kind']> = Extract<MembershipChange, { kind: K }>;

/** The membership that a change would append, or the reason why nothing is appended. */
type ChangePlan =
  | { readonly kind: 'append'; readonly membership: Membership }
  | { readonly kind: 'done' }
  | { readonly kind: 'refused'; readonly reason: RefusalReason; readonly detail: string };

const done: ChangePlan = { kind: 'done' };
const append = (membership: Membership): ChangePlan => ({ kind: 'append', membership });
const refused = (reason: RefusalReason, detail: string): ChangePlan => ({
  kind: 'refused',
  reason,
  detail,
});

export function onChangeMembership(
  raft: RaftState,
  input: Extract<Input, { kind: 'changeMembership' }>,
): void {
  const plan = planIfAllowed(raft, input);
  switch (plan.kind) {
    case 'done':
      completeRequest(raft, input.requestId);
      break;
    case 'refused':
      rejectRequest(raft, input.requestId, plan.reason, plan.detail);
      break;
    case 'append': {
      const { index, term } = appendMembership(raft, plan.membership, input.time);
      raft.outbox.receipts.push({
        requestId: input.requestId,
        kind: 'appended',
        firstIndex: index,
        entryCount: 1,
        term,
      });
      break;
    }
  }
}

function planIfAllowed(
  raft: RaftState,
  { change, ifMembershipAt }: Extract<Input, { kind: 'changeMembership' }>,
): ChangePlan {
  if (raft.role.kind !== 'leader')
    return refused('notLeader', 'only the leader can change the membership');
  if (raft.transfer !== null)
    return refused('transferring', 'a leadership transfer is in progress');
  // R11: without this check, two leaders could each append a change that the other's quorum never
  // sees.
  if (!isEstablishedLeader(raft))
    return refused('notReady', 'the leader has not committed an entry in its term yet');
  if (isChangePending(raft))
    return refused('changePending', 'another membership change is in progress');
  const { at } = effectiveMembership(raft);
  const isStale =
    ifMembershipAt !== null &&
    (ifMembershipAt.index !== at.index || ifMembershipAt.term !== at.term);
  if (isStale)
    return refused('stale', `the current membership is at index ${at.index}, term ${at.term}`);
  return plan(raft, raft.role, change);
}

function plan(raft: RaftState, leader: Leader, change: MembershipChange): ChangePlan {
  const { membership } = effectiveMembership(raft);
  switch (change.kind) {
    case 'add':
      return planAdd(raft, membership, change);
    case 'setAddress':
      return planSetAddress(membership, change);
    case 'promote':
      return planPromote(raft, leader, membership, change);
    case 'demote':
      return planDemote(raft, leader, membership, change);
    case 'remove':
      return planRemove(raft, leader, membership, change);
    case 'replace':
      return planReplace(raft, leader, membership, change);
  }
}

// --- changes of learners and addresses: one final entry -----------------------------------------

function planAdd(raft: RaftState, m: Membership, { id, address }: ChangeOf<'add'>): ChangePlan {
  if (isMember(m, id)) return planSetAddress(m, { kind: 'setAddress', id, address });
  const { membersMax } = raft.options;
  if (listMembers(m).length >= membersMax)
    return refused('tooMany', `a cluster can have at most ${membersMax} members`);
  return append({
    ...m,
    learners: [...m.learners, id],
    addresses: new Map([...m.addresses, [id, address]]),
  });
}

function planSetAddress(m: Membership, { id, address }: ChangeOf<'setAddress'>): ChangePlan {
  if (!isMember(m, id)) return notAMember(id);
  if (m.addresses.get(id) === address) return done;
  return append({ ...m, addresses: new Map([...m.addresses, [id, address]]) });
}

// --- changes of voters: a joint entry -----------------------------------------------------------

function planPromote(
  raft: RaftState,
  leader: Leader,
  m: Membership,
  { id, along = [] }: ChangeOf<'promote'>,
): ChangePlan {
  const ids = [...new Set([id, ...along])].filter((each) => !isVoter(m, each));
  if (ids.length === 0) return done;
  const stranger = ids.find((each) => !isLearner(m, each));
  if (stranger !== undefined) return notAMember(stranger);
  const { votersMax } = raft.options;
  if (m.voters.length + ids.length > votersMax)
    return refused('tooMany', `a cluster can have at most ${votersMax} voters`);
  return planVoters(raft, leader, m, {
    voters: [...m.voters, ...ids],
    learners: without(m.learners, ...ids),
    learnersNext: [],
    parked: without(m.parked, ...ids),
  });
}

function planDemote(
  raft: RaftState,
  leader: Leader,
  m: Membership,
  change: ChangeOf<'demote'>,
): ChangePlan {
  const { id, park } = change;
  if (!isMember(m, id)) return notAMember(id);
  const parked = park ? [...without(m.parked, id), id] : without(m.parked, id);
  if (isLearner(m, id)) {
    return m.parked.includes(id) === park ? done : append({ ...m, parked });
  }
  return planVoters(raft, leader, m, {
    voters: without(m.voters, id),
    learners: m.learners,
    learnersNext: [id],
    parked,
  });
}

function planRemove(
  raft: RaftState,
  leader: Leader,
  m: Membership,
  { id }: ChangeOf<'remove'>,
): ChangePlan {
  if (!isMember(m, id)) return done;
  const parked = without(m.parked, id);
  if (isLearner(m, id)) {
    const addresses = new Map([...m.addresses].filter(([member]) => member !== id));
    return append({ ...m, learners: without(m.learners, id), parked, addresses });
  }
  const voters = without(m.voters, id);
  return planVoters(raft, leader, m, { voters, learners: m.learners, learnersNext: [], parked });
}

function planReplace(
  raft: RaftState,
  leader: Leader,
  m: Membership,
  change: ChangeOf<'replace'>,
): ChangePlan {
  const { out, keep, park = true } = change;
  if (isVoter(m, change.in) && !isVoter(m, out)) return done;
  if (!isVoter(m, out)) return notAMember(out);
  if (!isLearner(m, change.in)) return notAMember(change.in);
  const parked = without(m.parked, change.in);
  return planVoters(raft, leader, m, {
    voters: m.voters.map((id) => (id === out ? change.in : id)),
    learners: without(m.learners, change.in),
    learnersNext: keep ? [out] : [],
    parked: keep && park ? [...parked, out] : parked,
  });
}

type TargetMembership = Pick<Membership, 'voters' | 'learners' | 'learnersNext' | 'parked'>;

/**
 * Plans the joint entry that leads to `target`, provided that the voters it depends on are
 * available.
 */
function planVoters(
  raft: RaftState,
  leader: Leader,
  m: Membership,
  target: TargetMembership,
): ChangePlan {
  if (target.voters.length === 0)
    return refused('lastVoter', 'a cluster must keep at least one voter');
  if (!target.voters.includes(raft.id)) {
    return refused(
      'leaderLeaves',
      'the leader must transfer leadership before it stops being a voter',
    );
  }
  // A quorum of two voters needs both. If one has just died, the cluster would stall with the
  // change half done.
  const requiredVoters = target.voters.filter(
    (id) => target.voters.length === 2 || !m.voters.includes(id),
  );
  for (const id of requiredVoters) {
    if (id !== raft.id && !isReady(raft, leader, id)) {
      return refused('notCaughtUp', `${id} is unresponsive or has not caught up`);
    }
  }
  // The joint entry also needs a majority of the new voters. Without one, the change could never
  // finish.
  const answers = (id: NodeId) => id === raft.id || isResponsive(raft, leader, id);
  if (!hasQuorum({ ...m, voters: target.voters, outgoing: null }, answers)) {
    return refused('notCaughtUp', 'too few of the remaining voters are responding');
  }
  return append({ ...target, outgoing: m.voters, addresses: m.addresses });
}

function isResponsive(raft: RaftState, leader: Leader, id: NodeId): boolean {
  const progress = leader.progressById.get(id);
  return progress !== undefined && isRecentlyActive(progress, raft.options.electionTimeoutTicks);
}

function isReady(raft: RaftState, leader: Leader, id: NodeId): boolean {
  const progress = leader.progressById.get(id);
  return progress !== undefined && isCaughtUp(progress, raft.options.electionTimeoutTicks);
}

const notAMember = (id: NodeId): ChangePlan =>
  refused('notAMember', `${id} is not a member, or does not have the required role`);
const without = (ids: readonly NodeId[], ...excluded: readonly NodeId[]): NodeId[] =>
  ids.filter((id) => !excluded.includes(id));

// --- appending changes ---

function appendMembership(raft: RaftState, membership: Membership, time: Entry['time']): Entry {
  assert(raft.role.kind === 'leader', 'only the leader can change the membership');
  assert(
    isEstablishedLeader(raft),
    'R11: a membership change requires a commit in the current term',
  );
  assert(
    effectiveMembership(raft).at.index <= raft.commitIndex,
    'R10: at most one membership may be uncommitted',
  );
  const entry = appendAsLeader(raft, { kind: 'membership', membership }, time);
  syncProgress(raft, raft.role);
  // The quorum has changed, so the commit index may advance.
  commitByCounting(raft, raft.role);
  return entry;
}

/**
 * Advances a pending change, even one that an earlier leader started. Appends the final entry once
 * the joint entry is committed, and no sooner (camunda#60086). Steps down if this node is not a
 * voter in the committed membership.
 */
export function advanceMembershipChange(raft: RaftState): void {
  if (raft.role.kind !== 'leader') return;
  const { at, membership } = effectiveMembership(raft);
  if (at.index > raft.commitIndex) return;
  if (isJoint(membership)) {
    // The log must not grow during a leadership transfer, because the target has to match its last
    // entry.
    if (raft.transfer !== null || !isEstablishedLeader(raft)) return;
    appendMembership(raft, toFinalMembership(membership), raft.log.lastTime);
  } else if (isEstablishedLeader(raft) && !isVoter(committedMembership(raft).membership, raft.id)) {
    // This node led only to complete its own removal (thesis 4.2.2) or to bring a voter up to date.
    becomeFollower(raft, raft.term, null);
  }
}
