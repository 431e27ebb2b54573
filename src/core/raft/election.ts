// Leader election: pre-votes, votes and election timers (Raft 5.2, 5.4.1; thesis 4.2.3, 9.6).
import {
  isJoint,
  isMember,
  isVoter,
  type LogIndex,
  membersOf,
  type NodeId,
  type Term,
  votersOf,
} from '../../base/index.ts';
import { comparePositions } from './log.ts';
import { noticeGivenUp, promise, reply, request } from './output.ts';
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
  effective,
  isAloneInDoubt,
  lastThrough,
  leaderOf,
  mayCampaign,
  memberAt,
} from './state.ts';
import type { Message, Position, VoteAnswer } from './types.ts';

type Of<K extends Message['kind']> = Extract<Message, { kind: K }>;

/**
 * When the link to the leader closes, a follower campaigns early and retries this many times at
 * heartbeat intervals.
 */
const linkHintRetriesMax = 3;

// --- timers ---

/** Advances the election timers of a non-leader by one tick. */
export function tickElection(raft: RaftState): void {
  raft.ticksQuiet++;
  tickHint(raft);
  if (raft.role.kind === 'leader' || raft.ticksQuiet < raft.electionTimeout) return;
  raft.ticksQuiet = 0;
  drawElectionTimeout(raft);
  if (mayCampaign(raft)) {
    skipTerms(raft);
    askForPreVotes(raft);
    return;
  }
  // This node may not campaign, but it still has to drop a leader that has timed out.
  becomeFollower(raft, raft.term, null);
  tellIfAlone(raft);
  lookForMembers(raft);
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
  if (leaderOf(raft) !== null || !mayCampaign(raft) || isElectionOpen(raft)) return;
  skipTerms(raft);
  askForPreVotes(raft);
}

/**
 * Reports, once, that a suspect sole voter is stuck: no election can succeed until an unknown peer
 * makes contact or an operator intervenes.
 */
function tellIfAlone(raft: RaftState): void {
  const { suspect } = raft;
  if (suspect === null || raft.isAloneTold || !isAloneInDoubt(raft)) return;
  raft.isAloneTold = true;
  raft.outbox.notices.push({ kind: 'aloneInDoubt', suspect });
}

/**
 * Schedules an early campaign if the closed link led to the leader. Only this node stops trusting
 * the leader; the other followers are unaffected.
 */
export function onLinkClosed(raft: RaftState, peer: NodeId): void {
  if (raft.role.kind !== 'follower' || raft.role.leader !== peer || !raft.isSticky) return;
  raft.isSticky = false;
  raft.hint = { ticksLeft: drawHintJitter(raft), triesLeft: 1 + linkHintRetriesMax };
}

function tickHint(raft: RaftState): void {
  const { hint } = raft;
  if (hint === null) return;
  hint.ticksLeft--;
  if (hint.ticksLeft > 0) return;
  if (hint.triesLeft === 0 || !mayCampaign(raft)) {
    raft.hint = null;
    return;
  }
  hint.triesLeft--;
  // Retry at most once per heartbeat interval, with new jitter so that two nodes do not keep
  // colliding.
  hint.ticksLeft = raft.options.heartbeatTicks + drawHintJitter(raft);
  if (!isElectionOpen(raft)) askForPreVotes(raft);
}

/**
 * Returns true if this node is a candidate that no voter has rejected yet, so it only needs to
 * wait.
 */
function isElectionOpen({ role }: RaftState): boolean {
  return role.kind === 'candidate' && [...role.answers.values()].every(({ granted }) => granted);
}

function drawHintJitter({ options }: RaftState): number {
  const { linkHintTicksMin, linkHintTicksMax, prng } = options;
  return linkHintTicksMin + prng.below(linkHintTicksMax - linkHintTicksMin + 1);
}

/**
 * Asks the known members whether this node has been removed. A node that may not campaign cannot
 * learn that from the reply to a vote request.
 */
function lookForMembers(raft: RaftState): void {
  const known = new Set([
    ...membersOf(effective(raft).membership),
    ...membersOf(committedMembership(raft).membership),
  ]);
  for (const id of known) {
    if (id === raft.id) continue;
    request(raft, id, { kind: 'lookFor', term: raft.term, memberIndex: memberAt(raft).index });
  }
}

// --- pre-vote ---------------------------------------------------------------------------------

function askForPreVotes(raft: RaftState): void {
  becomePreCandidate(raft);
  const message: Message = {
    kind: 'preVoteRequest',
    term: (raft.term + 1) as Term,
    last: raft.log.last,
    memberIndex: memberAt(raft).index,
  };
  for (const id of otherVoters(raft)) request(raft, id, message);
  notePreVote(raft, raft.id, answerTo(raft, raft.log.last));
}

const otherVoters = (raft: RaftState): NodeId[] =>
  votersOf(effective(raft).membership).filter((id) => id !== raft.id);

/** Replies to a pre-vote request without changing the term, the vote or the election timer. */
export function onPreVoteRequest(raft: RaftState, from: NodeId, m: Of<'preVoteRequest'>): void {
  const isOpen = m.term > raft.term && !isHeldByLeader(raft, from);
  const answer = isOpen ? answerTo(raft, m.last) : refusal;
  if (isOpen && !answer.granted && isVoter(effective(raft).membership, from)) raft.timesSought++;
  // A rejection carries this node's term, so that a stale candidate can catch up (canonical#279).
  const term = answer.granted ? m.term : raft.term;
  reply(raft, from, { kind: 'preVoteReply', term, ...answer });
}

export function onPreVoteReply(raft: RaftState, from: NodeId, m: Of<'preVoteReply'>): void {
  if (raft.role.kind !== 'preCandidate') return;
  if (m.granted && m.term !== raft.term + 1) return;
  notePreVote(raft, from, m);
}

function notePreVote(raft: RaftState, from: NodeId, answer: VoteAnswer): void {
  if (raft.role.kind !== 'preCandidate') return;
  const { answers } = raft.role;
  keepBest(answers, from, answer);
  switch (outcomeOf(raft, answers)) {
    case 'won':
    case 'wonByAll':
      askForVotes(raft, false);
      break;
    case 'lost':
      becomeFollower(raft, raft.term, null);
      break;
    case 'open':
      break;
  }
}

type Answers = Extract<RaftState['role'], { kind: 'candidate' }>['answers'];

/**
 * Tallies the votes. A unanimous vote of suspect voters does not win if this node knows of a newer
 * membership than its log contains, because voters of that membership may still have the lost
 * entries. This node then needs a regular quorum, or one of those voters becomes leader.
 */
function outcomeOf(raft: RaftState, answers: Answers): VoteOutcome {
  const { toldOfMembershipAt: toldAt, log } = raft;
  const outcome = voteOutcome(effective(raft).membership, answers);
  const isOutdated = toldAt !== null && comparePositions(log.last, toldAt) < 0;
  return outcome === 'wonByAll' && isOutdated ? 'open' : outcome;
}

/**
 * Records the most favourable reply from each voter. A rejection that arrives after a grant is
 * stale, and so is a doubt that the voter has already cleared.
 */
function keepBest(answers: Answers, from: NodeId, { granted, doubt }: VoteAnswer): void {
  const known = answers.get(from);
  const isBetter =
    known === undefined ||
    (granted && !known.granted) ||
    (granted && doubt === null && known.doubt !== null);
  if (isBetter) answers.set(from, { granted, doubt });
}

// --- vote -------------------------------------------------------------------------------------

function askForVotes(raft: RaftState, transfer: boolean): void {
  becomeCandidate(raft);
  const { term } = raft;
  const { last } = raft.log;
  const message: Message = {
    kind: 'voteRequest',
    term,
    last,
    transfer,
    memberIndex: memberAt(raft).index,
  };
  // Send only after the term is durable. A candidate that lost the term in a crash could campaign
  // in it again with a shorter log, and count votes that were granted to its longer one.
  for (const id of otherVoters(raft)) promise(raft, id, message);
}

/**
 * Handles a vote request. A node casts one vote per term and persists it before replying (Raft
 * 5.2).
 */
export function onVoteRequest(raft: RaftState, from: NodeId, m: Of<'voteRequest'>): void {
  const isFree = raft.votedFor === null && leaderOf(raft) === null;
  // Grant the vote if votedFor is null or the candidate, and the candidate's log is at least as up
  // to date (Raft 5.4.1). Learners vote too, because the candidate may know of a promotion that
  // this node has not seen.
  const answer = isFree || raft.votedFor === from ? answerTo(raft, m.last) : refusal;
  const { term } = raft;
  if (!answer.granted) {
    reply(raft, from, { kind: 'voteReply', term, ...answer });
    return;
  }
  if (raft.votedFor === null) {
    raft.votedFor = from;
    raft.outbox.hardStateChanged = true;
  }
  raft.ticksQuiet = 0;
  const { hint } = raft;
  if (hint !== null) {
    // Give the candidate time to win before this node campaigns.
    const soonest = raft.options.heartbeatTicks + drawHintJitter(raft);
    if (hint.ticksLeft < soonest) hint.ticksLeft = soonest;
  }
  promise(raft, from, { kind: 'voteReply', term, ...answer });
}

export function onVoteReply(raft: RaftState, from: NodeId, m: Of<'voteReply'>): void {
  noteVote(raft, from, m);
}

/** Counts a candidate's vote for itself once that vote is durable. */
export function onVotePersisted(raft: RaftState): void {
  if (!raft.outbox.hardStateChanged) noteVote(raft, raft.id, answerTo(raft, raft.log.last));
}

function noteVote(raft: RaftState, from: NodeId, answer: VoteAnswer): void {
  if (raft.role.kind !== 'candidate') return;
  const { answers } = raft.role;
  keepBest(answers, from, answer);
  switch (outcomeOf(raft, answers)) {
    case 'won':
      giveUpDoubt(raft, raft.suspect, true);
      becomeLeader(raft);
      break;
    case 'wonByAll':
      giveUpDoubt(raft, highestDoubt(answers), false);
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
 * Clears the suspect mark after an election has shown that no entry beyond this log counts. This is
 * not persisted: if the node restarts before this term's no-op is durable, it is suspect again and
 * only needs another election.
 */
function giveUpDoubt(raft: RaftState, through: Position | null, neverHeld: boolean): void {
  raft.suspect = null;
  if (through !== null) noticeGivenUp(raft, through, neverHeld);
}

function highestDoubt(answers: Answers): Position | null {
  let highest: Position | null = null;
  for (const { doubt } of answers.values()) {
    if (doubt === null) continue;
    if (highest === null || comparePositions(doubt, highest) > 0) highest = doubt;
  }
  return highest;
}

/** Handles a leadership transfer: campaigns immediately and skips the pre-vote (thesis 3.10). */
export function onTimeoutNow(raft: RaftState, from: NodeId, m: Of<'timeoutNow'>): void {
  if (leaderOf(raft) !== from || raft.suspect !== null || !mayCampaign(raft)) return;
  const { last } = raft.log;
  if (m.last.index !== last.index || m.last.term !== last.term) return;
  askForVotes(raft, true);
}

// --- vote eligibility and removed nodes ---

/**
 * Returns true if this node is the leader or heard from it within the election timeout. It then
 * grants no vote, except on a transfer, so a rejoining node cannot disrupt the cluster. A request
 * from that leader is exempt, because it must have stepped down (hashicorp/raft#606).
 */
export function isHeldByLeader(raft: RaftState, from: NodeId): boolean {
  const leader = leaderOf(raft);
  if (leader === raft.id) return true;
  if (leader === null || leader === from || !raft.isSticky) return false;
  return raft.ticksQuiet < raft.options.electionTimeoutTicks;
}

const refusal: VoteAnswer = { granted: false, doubt: null };

/**
 * Grants the vote if a log ending at `last` is at least as up to date as the local log. The grant
 * carries a doubt if this node may have acknowledged entries beyond `last` and then lost them.
 */
function answerTo({ log, suspect }: RaftState, last: Position): VoteAnswer {
  if (comparePositions(last, log.last) < 0) return refusal;
  const isInDoubt = suspect !== null && comparePositions(last, suspect) < 0;
  return { granted: true, doubt: isInDoubt ? suspect : null };
}

/** The messages that can get a `removed` reply. */
export type Asking = Extract<Message, { readonly memberIndex: LogIndex }>;
export const isAsking = (m: Message): m is Asking => 'memberIndex' in m;

/** Returns an upper bound on the terms in the sender's log. */
const lastTermOf = (m: Asking): Term => (m.kind === 'lookFor' ? m.term : m.last.term);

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
export function tellIfRemoved(raft: RaftState, from: NodeId, m: Asking): boolean {
  const { at, membership } = lastThrough(raft, raft.appliedIndex);
  if (membership.voters.length === 0 || isJoint(membership)) return false;
  if (at.index < m.memberIndex && at.term <= lastTermOf(m)) return false;
  if (isMember(membership, from) || isMember(effective(raft).membership, from)) return false;
  reply(raft, from, { kind: 'removed', term: raft.term, membershipAt: at });
  return true;
}

/**
 * Handles a peer's claim that this node was removed. The driver confirms the claim independently
 * before acting on it.
 */
export function onRemoved(raft: RaftState, from: NodeId, m: Of<'removed'>): void {
  const { index, term } = memberAt(raft);
  if (m.membershipAt.index < index && m.membershipAt.term <= term) return;
  raft.outbox.notices.push({ kind: 'toldRemoved', by: from, membershipAt: m.membershipAt });
}
