// Leader election: pre-votes, votes and election timers (Raft 5.2, 5.4.1; thesis 4.2.3, 9.6).
import {
  isJoint,
  isMember,
  isVoter,
  type LogIndex,
  listMembers,
  listVoters,
  type NodeId,
  type Term,
} from '../../base/index.ts';
import { comparePositions } from './log.ts';
import { queueAfterPersist, queueReply, queueRequest, reportAbandonedEntries } from './output.ts';
import { type VoteOutcome, voteOutcome } from './quorum.ts';
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
  drawElectionTimeout,
} from './roles.ts';
import type { RaftState } from './state.ts';
import {
  committedMembership,
  effectiveMembership,
  getLeader,
  isSoleSuspectVoter,
  lastOwnMembershipPosition,
  mayCampaign,
  membershipAtIndex,
} from './state.ts';
import type { Message, Position, VoteAnswer } from './types.ts';

type MessageOf<K extends Message['kind']> = Extract<Message, { kind: K }>;

/**
 * When the link to the leader closes, a follower campaigns early and retries this many times at
 * heartbeat intervals.
 */
const linkHintRetriesMax = 3;

// --- timers ---

/** Advances the election timers of a non-leader by one tick. */
export function tickElection(raft: RaftState): void {
  raft.electionElapsedTicks++;
  tickHint(raft);
  if (raft.role.kind === 'leader' || raft.electionElapsedTicks < raft.randomElectionTimeoutTicks)
    return;
  raft.electionElapsedTicks = 0;
  drawElectionTimeout(raft);
  if (mayCampaign(raft)) {
    skipTerms(raft);
    requestPreVotes(raft);
    return;
  }
  // This node may not campaign, but it still has to drop a leader that has timed out.
  becomeFollower(raft, raft.term, null);
  reportIfSoleSuspectVoter(raft);
  checkOwnMembership(raft);
}

/**
 * Applies a pending `skipTerms` input. Must run before this node's first vote since it started,
 * including a vote for itself.
 */
export function skipTerms(raft: RaftState): void {
  const { termsToSkip } = raft;
  if (termsToSkip === 0) return;
  raft.termsToSkip = 0;
  becomeFollower(raft, (raft.term + termsToSkip) as Term, null);
}

/**
 * Campaigns without waiting for the election timeout. The driver requests this when it knows that
 * the peers are reachable.
 */
export function onCampaign(raft: RaftState): void {
  if (getLeader(raft) !== null || !mayCampaign(raft) || isElectionPending(raft)) return;
  skipTerms(raft);
  requestPreVotes(raft);
}

/**
 * Reports, once, that this node is the only voter and may have lost entries. No election can
 * succeed until an unknown peer makes contact or an operator intervenes.
 */
function reportIfSoleSuspectVoter(raft: RaftState): void {
  const { suspect } = raft;
  if (suspect === null || raft.hasReportedSoleSuspect || !isSoleSuspectVoter(raft)) return;
  raft.hasReportedSoleSuspect = true;
  raft.outbox.notices.push({ kind: 'soleVoterSuspect', suspect });
}

/**
 * Schedules an early campaign if the closed link led to the leader. Only this node stops trusting
 * the leader; the other followers are unaffected.
 */
export function onLinkClosed(raft: RaftState, peer: NodeId): void {
  if (raft.role.kind !== 'follower' || raft.role.leader !== peer || !raft.isLeaderSticky) return;
  raft.isLeaderSticky = false;
  raft.earlyCampaign = { ticksLeft: drawHintJitter(raft), triesLeft: 1 + linkHintRetriesMax };
}

function tickHint(raft: RaftState): void {
  const { earlyCampaign } = raft;
  if (earlyCampaign === null) return;
  earlyCampaign.ticksLeft--;
  if (earlyCampaign.ticksLeft > 0) return;
  if (earlyCampaign.triesLeft === 0 || !mayCampaign(raft)) {
    raft.earlyCampaign = null;
    return;
  }
  earlyCampaign.triesLeft--;
  // Retry at most once per heartbeat interval, with new jitter so that two nodes do not keep
  // colliding.
  earlyCampaign.ticksLeft = raft.options.heartbeatTicks + drawHintJitter(raft);
  if (!isElectionPending(raft)) requestPreVotes(raft);
}

/**
 * Returns true if this node is a candidate that no voter has rejected yet, so it only needs to
 * wait.
 */
function isElectionPending({ role }: RaftState): boolean {
  return role.kind === 'candidate' && [...role.votesById.values()].every(({ granted }) => granted);
}

function drawHintJitter({ options }: RaftState): number {
  const { linkHintTicksMin, linkHintTicksMax, prng } = options;
  return linkHintTicksMin + prng.below(linkHintTicksMax - linkHintTicksMin + 1);
}

/**
 * Asks the known members whether this node has been removed. A node that may not campaign cannot
 * learn that from the reply to a vote request.
 */
function checkOwnMembership(raft: RaftState): void {
  const known = new Set([
    ...listMembers(effectiveMembership(raft).membership),
    ...listMembers(committedMembership(raft).membership),
  ]);
  for (const id of known) {
    if (id === raft.id) continue;
    queueRequest(raft, id, {
      kind: 'lookFor',
      term: raft.term,
      memberIndex: lastOwnMembershipPosition(raft).index,
    });
  }
}

// --- pre-vote ---------------------------------------------------------------------------------

function requestPreVotes(raft: RaftState): void {
  becomePreCandidate(raft);
  const message: Message = {
    kind: 'preVoteRequest',
    term: (raft.term + 1) as Term,
    last: raft.log.last,
    memberIndex: lastOwnMembershipPosition(raft).index,
  };
  for (const id of otherVoters(raft)) queueRequest(raft, id, message);
  recordPreVote(raft, raft.id, evaluateCandidateLog(raft, raft.log.last));
}

const otherVoters = (raft: RaftState): NodeId[] =>
  listVoters(effectiveMembership(raft).membership).filter((id) => id !== raft.id);

/** Replies to a pre-vote request without changing the term, the vote or the election timer. */
export function onPreVoteRequest(
  raft: RaftState,
  from: NodeId,
  m: MessageOf<'preVoteRequest'>,
): void {
  const isOpen = m.term > raft.term && !hasLiveLeader(raft, from);
  const answer = isOpen ? evaluateCandidateLog(raft, m.last) : rejectedVote;
  if (isOpen && !answer.granted && isVoter(effectiveMembership(raft).membership, from))
    raft.laggingCandidatePreVoteCount++;
  // A rejection carries this node's term, so that a stale candidate can catch up (canonical#279).
  const term = answer.granted ? m.term : raft.term;
  queueReply(raft, from, { kind: 'preVoteReply', term, ...answer });
}

export function onPreVoteReply(raft: RaftState, from: NodeId, m: MessageOf<'preVoteReply'>): void {
  if (raft.role.kind !== 'preCandidate') return;
  if (m.granted && m.term !== raft.term + 1) return;
  recordPreVote(raft, from, m);
}

function recordPreVote(raft: RaftState, from: NodeId, answer: VoteAnswer): void {
  if (raft.role.kind !== 'preCandidate') return;
  const { votesById } = raft.role;
  recordBestAnswer(votesById, from, answer);
  switch (tallyVotes(raft, votesById)) {
    case 'won':
    case 'wonByAll':
      requestVotes(raft, false);
      break;
    case 'lost':
      becomeFollower(raft, raft.term, null);
      break;
    case 'open':
      break;
  }
}

type VoteAnswers = Extract<RaftState['role'], { kind: 'candidate' }>['votesById'];

/**
 * Tallies the votes. Votes with a doubt (from voters that may have lost entries) normally suffice
 * if they are unanimous. They do not if this node knows of a newer membership than its log
 * contains, because voters of that membership may still have the lost entries. This node then needs
 * a regular quorum, or one of those voters becomes leader.
 */
function tallyVotes(raft: RaftState, answers: VoteAnswers): VoteOutcome {
  const { reportedMembershipAt: reportedAt, log } = raft;
  const outcome = voteOutcome(effectiveMembership(raft).membership, answers);
  const isOutdated = reportedAt !== null && comparePositions(log.last, reportedAt) < 0;
  return outcome === 'wonByAll' && isOutdated ? 'open' : outcome;
}

/**
 * Records the most favourable reply from each voter. A rejection that arrives after a grant is
 * stale. So is a grant with a `doubt` (possibly lost entries) that arrives after a grant without
 * one.
 */
function recordBestAnswer(
  answers: VoteAnswers,
  from: NodeId,
  { granted, doubt }: VoteAnswer,
): void {
  const known = answers.get(from);
  const isBetter =
    known === undefined ||
    (granted && !known.granted) ||
    (granted && doubt === null && known.doubt !== null);
  if (isBetter) answers.set(from, { granted, doubt });
}

// --- vote -------------------------------------------------------------------------------------

function requestVotes(raft: RaftState, transfer: boolean): void {
  becomeCandidate(raft);
  const { term } = raft;
  const { last } = raft.log;
  const message: Message = {
    kind: 'voteRequest',
    term,
    last,
    transfer,
    memberIndex: lastOwnMembershipPosition(raft).index,
  };
  // Send only after the term is durable. A candidate that lost the term in a crash could campaign
  // in it again with a shorter log, and count votes that were granted to its longer one.
  for (const id of otherVoters(raft)) queueAfterPersist(raft, id, message);
}

/**
 * Handles a vote request. A node casts one vote per term and persists it before replying (Raft
 * 5.2).
 */
export function onVoteRequest(raft: RaftState, from: NodeId, m: MessageOf<'voteRequest'>): void {
  const isFree = raft.votedFor === null && getLeader(raft) === null;
  // Grant the vote if votedFor is null or the candidate, and the candidate's log is at least as up
  // to date (Raft 5.4.1). Learners vote too, because the candidate may know of a promotion that
  // this node has not seen.
  const answer =
    isFree || raft.votedFor === from ? evaluateCandidateLog(raft, m.last) : rejectedVote;
  const { term } = raft;
  if (!answer.granted) {
    queueReply(raft, from, { kind: 'voteReply', term, ...answer });
    return;
  }
  if (raft.votedFor === null) {
    raft.votedFor = from;
    raft.outbox.hardStateChanged = true;
  }
  raft.electionElapsedTicks = 0;
  const { earlyCampaign } = raft;
  if (earlyCampaign !== null) {
    // Give the candidate time to win before this node campaigns.
    const soonest = raft.options.heartbeatTicks + drawHintJitter(raft);
    if (earlyCampaign.ticksLeft < soonest) earlyCampaign.ticksLeft = soonest;
  }
  queueAfterPersist(raft, from, { kind: 'voteReply', term, ...answer });
}

export function onVoteReply(raft: RaftState, from: NodeId, m: MessageOf<'voteReply'>): void {
  recordVote(raft, from, m);
}

/** Counts a candidate's vote for itself once that vote is durable. */
export function onVotePersisted(raft: RaftState): void {
  if (!raft.outbox.hardStateChanged)
    recordVote(raft, raft.id, evaluateCandidateLog(raft, raft.log.last));
}

function recordVote(raft: RaftState, from: NodeId, answer: VoteAnswer): void {
  if (raft.role.kind !== 'candidate') return;
  const { votesById } = raft.role;
  recordBestAnswer(votesById, from, answer);
  switch (tallyVotes(raft, votesById)) {
    case 'won':
      clearSuspectAfterElection(raft, raft.suspect, true);
      becomeLeader(raft);
      break;
    case 'wonByAll':
      clearSuspectAfterElection(raft, highestDoubt(votesById), false);
      becomeLeader(raft);
      break;
    case 'lost':
      becomeFollower(raft, raft.term, null);
      break;
    case 'open':
      break;
  }
}

/**
 * Clears `raft.suspect`, the record that this node may have lost entries, after an election has
 * shown that no entries beyond this log need to be recovered. This is not persisted: if the node
 * restarts before this term's no-op is durable, `suspect` is set again and another election clears
 * it.
 */
function clearSuspectAfterElection(
  raft: RaftState,
  through: Position | null,
  neverHeld: boolean,
): void {
  raft.suspect = null;
  if (through !== null) reportAbandonedEntries(raft, through, neverHeld);
}

function highestDoubt(answers: VoteAnswers): Position | null {
  let highest: Position | null = null;
  for (const { doubt } of answers.values()) {
    if (doubt === null) continue;
    if (highest === null || comparePositions(doubt, highest) > 0) highest = doubt;
  }
  return highest;
}

/** Handles a leadership transfer: campaigns immediately and skips the pre-vote (thesis 3.10). */
export function onTimeoutNow(raft: RaftState, from: NodeId, m: MessageOf<'timeoutNow'>): void {
  if (getLeader(raft) !== from || raft.suspect !== null || !mayCampaign(raft)) return;
  const { last } = raft.log;
  if (m.last.index !== last.index || m.last.term !== last.term) return;
  requestVotes(raft, true);
}

// --- vote eligibility and removed nodes ---

/**
 * Returns true if this node is the leader or heard from it within the election timeout. It then
 * grants no vote, except on a transfer, so a rejoining node cannot disrupt the cluster. A request
 * from that leader is exempt, because it must have stepped down (hashicorp/raft#606).
 */
export function hasLiveLeader(raft: RaftState, from: NodeId): boolean {
  const leader = getLeader(raft);
  if (leader === raft.id) return true;
  if (leader === null || leader === from || !raft.isLeaderSticky) return false;
  return raft.electionElapsedTicks < raft.options.electionTimeoutTicks;
}

const rejectedVote: VoteAnswer = { granted: false, doubt: null };

/**
 * Grants the vote if a log ending at `last` is at least as up to date as the local log. The grant
 * carries a doubt if this node may have acknowledged entries beyond `last` and then lost them.
 */
function evaluateCandidateLog({ log, suspect }: RaftState, last: Position): VoteAnswer {
  if (comparePositions(last, log.last) < 0) return rejectedVote;
  const isInDoubt = suspect !== null && comparePositions(last, suspect) < 0;
  return { granted: true, doubt: isInDoubt ? suspect : null };
}

/** The messages that can get a `removed` reply. */
export type MemberIndexMessage = Extract<Message, { readonly memberIndex: LogIndex }>;
export const hasMemberIndex = (m: Message): m is MemberIndexMessage => 'memberIndex' in m;

/** Returns an upper bound on the terms in the sender's log. */
const getSenderTermBound = (m: MemberIndexMessage): Term =>
  m.kind === 'lookFor' ? m.term : m.last.term;

/**
 * Replies `removed` if this node has applied a final (non-joint) membership that excludes `from`
 * and is no older than the last membership that `from` knows to include it. Other senders are
 * evaluated by log and term alone.
 *
 * Terms are compared as well as indexes. A deposed leader may have appended a membership at any
 * index, but that entry cannot follow an entry of a later term in a valid log.
 *
 * @returns true if the reply was sent.
 */
export function replyIfRemoved(raft: RaftState, from: NodeId, m: MemberIndexMessage): boolean {
  const { at, membership } = membershipAtIndex(raft, raft.appliedIndex);
  if (membership.voters.length === 0 || isJoint(membership)) return false;
  if (at.index < m.memberIndex && at.term <= getSenderTermBound(m)) return false;
  if (isMember(membership, from) || isMember(effectiveMembership(raft).membership, from))
    return false;
  queueReply(raft, from, { kind: 'removed', term: raft.term, membershipAt: at });
  return true;
}

/**
 * Handles a peer's claim that this node was removed. The driver confirms the claim independently
 * before acting on it.
 */
export function onRemoved(raft: RaftState, from: NodeId, m: MessageOf<'removed'>): void {
  const { index, term } = lastOwnMembershipPosition(raft);
  if (m.membershipAt.index < index && m.membershipAt.term <= term) return;
  raft.outbox.notices.push({ kind: 'removalReported', peer: from, membershipAt: m.membershipAt });
}
