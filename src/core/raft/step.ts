// Processes one input: applies the term rules, calls the handler, then advances any membership
// change or transfer.
import type { LogIndex, NodeId } from '../../base/index.ts';
import { assert, isMember } from '../../base/index.ts';
import {
  hasLiveLeader,
  hasMemberIndex,
  onCampaign,
  onLinkClosed,
  onPreVoteReply,
  onPreVoteRequest,
  onRemoved,
  onTimeoutNow,
  onVotePersisted,
  onVoteReply,
  onVoteRequest,
  replyIfRemoved,
  skipTerms,
  tickElection,
} from './election.ts';
import { commandBytes, comparePositions, minIndex } from './log.ts';
import { advanceMembershipChange, onChangeMembership } from './membership.ts';
import { queueReply, recordPersisted, rejectRequest } from './output.ts';
import { hasQuorum } from './quorum.ts';
import {
  extendReadTimeouts,
  onRead,
  onReadReply,
  onReadRequest,
  onRoundAcknowledged,
  tickReads,
} from './reads.ts';
import type { Leader } from './replication.ts';
import {
  appendCommand,
  commitByCounting,
  onAppendRefusal,
  onAppendReply,
  onAppendRequest,
  onHeartbeat,
  onHeartbeatReply,
  tickRemovedFollowers,
} from './replication.ts';
import { becomeFollower, followLeader } from './roles.ts';
import {
  evictEntries,
  onCompacted,
  onSnapshot,
  onSnapshotSent,
  tickSnapshots,
} from './snapshots.ts';
import type { RaftState } from './state.ts';
import { effectiveMembership } from './state.ts';
import { advanceTransfer, onTransfer, tickTransfer } from './transfer.ts';
import type { Input, Message } from './types.ts';

type InputOf<K extends Input['kind']> = Extract<Input, { kind: K }>;

export function step(raft: RaftState, input: Input): void {
  dispatch(raft, input);
  // A commit, an acknowledgement or an election can unblock these, so check after every input.
  advanceMembershipChange(raft);
  advanceTransfer(raft);
}

function dispatch(raft: RaftState, input: Input): void {
  switch (input.kind) {
    case 'tick':
      return onTick(raft);
    case 'message':
      return onMessage(raft, input);
    case 'propose':
      return onPropose(raft, input);
    case 'changeMembership':
      return onChangeMembership(raft, input);
    case 'transfer':
      return onTransfer(raft, input);
    case 'read':
      return onRead(raft, input.requestId);
    case 'persisted':
      return onPersisted(raft, input);
    case 'applied':
      return onApplied(raft, input.through);
    case 'evict':
      return evictEntries(raft, minIndex(input.through, raft.durableIndex));
    case 'compacted':
      return onCompacted(raft, input);
    case 'snapshotSent':
      return onSnapshotSent(raft, input);
    case 'campaign':
      return onCampaign(raft);
    case 'linkClosed':
      return onLinkClosed(raft, input.peer);
    case 'linkProgress':
      return onLinkProgress(raft, input);
    case 'skipTerms':
      raft.termsToSkip = input.count;
      return;
    case 'membershipReported':
      raft.reportedMembershipAt = input.membershipAt;
      return;
    case 'contested':
      raft.contestedAfter = input.after;
      return;
    case 'diverged':
      return onDiverged(raft, input.isDiverged);
  }
}

// --- timers ---

function onTick(raft: RaftState): void {
  tickReads(raft);
  if (raft.role.kind === 'leader') tickLeader(raft, raft.role);
  else tickElection(raft);
}

function tickLeader(raft: RaftState, leader: Leader): void {
  const { heartbeatTicks, electionTimeoutTicks } = raft.options;
  for (const progress of leader.progressById.values()) progress.ticksSinceReply++;
  // A leader that loses contact with a quorum steps down, so that its clients try another node
  // (thesis 6.2). A new leader has one election timeout to get its first replies.
  const isResponsive = (id: NodeId) =>
    id === raft.id ||
    (leader.progressById.get(id)?.ticksSinceReply ?? Infinity) < electionTimeoutTicks;
  if (!hasQuorum(effectiveMembership(raft).membership, isResponsive)) {
    becomeFollower(raft, raft.term, null);
    return;
  }
  raft.ticksSinceHeartbeat++;
  if (raft.ticksSinceHeartbeat >= heartbeatTicks) raft.isHeartbeatDue = true;
  tickTransfer(raft);
  tickSnapshots(raft, leader);
  tickRemovedFollowers(raft, leader);
}

/** Postpones the timeouts that wait for a message from `peer`. It changes nothing else. */
function onLinkProgress(raft: RaftState, { peer, direction }: InputOf<'linkProgress'>): void {
  const { role } = raft;
  if (role.kind === 'leader') {
    const progress = role.progressById.get(peer);
    if (progress !== undefined) progress.ticksSinceReply = 0;
  } else if (role.kind === 'follower' && role.leader === peer) {
    // Outbound data does not delay incoming heartbeats, and a leader with a stalled disk still
    // reads its sockets.
    if (direction === 'inbound') raft.electionElapsedTicks = 0;
    extendReadTimeouts(raft);
  }
}

// --- proposals and progress of this node ----------------------------------------------------------

function onPropose(raft: RaftState, input: InputOf<'propose'>): void {
  const { requestId, commands, time, onlyInTerm } = input;
  assert(commands.length > 0, 'a proposal must contain a command');
  if (raft.role.kind !== 'leader')
    return rejectRequest(raft, requestId, 'notLeader', 'this node is not the leader');
  if (onlyInTerm !== null && onlyInTerm !== raft.term) {
    // A forwarded proposal is valid for one term only, because that term's leader may already have
    // appended it.
    return rejectRequest(
      raft,
      requestId,
      'notLeader',
      `the proposal was meant for term ${onlyInTerm}`,
    );
  }
  if (raft.transfer !== null) {
    return rejectRequest(raft, requestId, 'transferring', 'a leadership transfer is in progress');
  }
  let bytes = 0;
  for (const command of commands) bytes += commandBytes(command);
  const { uncommittedBytesMax } = raft.options;
  // Always accept a batch when nothing is uncommitted, or a large batch could never be written.
  if (raft.uncommittedBytes > 0 && raft.uncommittedBytes + bytes > uncommittedBytesMax) {
    return rejectRequest(
      raft,
      requestId,
      'overloaded',
      `${raft.uncommittedBytes} bytes are waiting to be committed`,
    );
  }
  const firstIndex = (raft.log.lastIndex + 1) as LogIndex;
  for (const command of commands) appendCommand(raft, command, time);
  raft.outbox.receipts.push({
    requestId,
    kind: 'appended',
    firstIndex,
    entryCount: commands.length,
    term: raft.term,
  });
}

function onPersisted(raft: RaftState, input: InputOf<'persisted'>): void {
  if (!recordPersisted(raft, input.through)) return;
  clearSuspectIfRecovered(raft);
  onVotePersisted(raft);
  if (raft.role.kind === 'leader') commitByCounting(raft, raft.role);
}

/**
 * Clears `raft.suspect` once the entries that this node may have lost are durable again or
 * superseded by a later leader's log.
 */
function clearSuspectIfRecovered(raft: RaftState): void {
  const { suspect, log, durableIndex } = raft;
  const term = log.termAt(durableIndex);
  if (suspect === null || term === null) return;
  if (comparePositions({ index: durableIndex, term }, suspect) >= 0) raft.suspect = null;
}

function onApplied(raft: RaftState, through: LogIndex): void {
  assert(through <= raft.commitIndex, 'R1: applied <= commit');
  if (through > raft.appliedIndex) raft.appliedIndex = through;
  raft.log.packBefore(raft.appliedIndex);
}

/**
 * A node with a diverged tree must not become leader, because it cannot serve clients. It still
 * votes and acknowledges entries, since its log is valid. If it already leads, it continues until
 * the driver transfers leadership.
 */
function onDiverged(raft: RaftState, on: boolean): void {
  raft.isDiverged = on;
  const isCampaigning = raft.role.kind === 'preCandidate' || raft.role.kind === 'candidate';
  if (on && isCampaigning) becomeFollower(raft, raft.term, null);
}

// --- messages -------------------------------------------------------------------------------------

function onMessage(raft: RaftState, input: InputOf<'message'>): void {
  const { from, message } = input;
  if (from === raft.id) return;
  if (hasMemberIndex(message) && replyIfRemoved(raft, from, message)) return;
  if (message.kind === 'preVoteRequest' || message.kind === 'voteRequest') skipTerms(raft);
  if (message.term > raft.term) onLaterTerm(raft, from, message);
  if (message.term < raft.term && handleStaleTerm(raft, from, message)) return;
  handleMessage(raft, input);
}

/**
 * Adopts the later term of a message (Raft 5.1), unless this kind of message must not advance the
 * term.
 */
function onLaterTerm(raft: RaftState, from: NodeId, m: Message): void {
  switch (m.kind) {
    case 'appendRequest':
    case 'heartbeat':
    case 'snapshot':
      return becomeFollower(raft, m.term, from);
    case 'voteRequest':
      // Ignore a candidate's term while the current leader is live (thesis 4.2.3).
      if (m.transfer || !hasLiveLeader(raft, from)) becomeFollower(raft, m.term, null);
      return;
    case 'preVoteReply':
      // A granted pre-vote echoes the proposed term. Only a rejection carries the sender's real
      // term.
      if (!m.granted) followIfMember(raft, from, m.term);
      return;
    case 'voteReply':
    case 'appendReply':
    case 'appendRefusal':
    case 'heartbeatReply':
      return followIfMember(raft, from, m.term);
    case 'preVoteRequest':
    case 'readRequest':
    case 'readReply':
    case 'timeoutNow':
    case 'lookFor':
    case 'removed':
      return;
  }
}

/**
 * Adopts the term only from a member, so that a removed node cannot depose the leader (etcd#9333).
 */
function followIfMember(raft: RaftState, from: NodeId, term: Message['term']): void {
  if (isMember(effectiveMembership(raft).membership, from)) becomeFollower(raft, term, null);
}

/**
 * Handles a message from an earlier term: reply false if term < currentTerm (Raft 5.1). Returns
 * true if it needs no further handling.
 */
function handleStaleTerm(raft: RaftState, from: NodeId, m: Message): boolean {
  const { term } = raft;
  switch (m.kind) {
    case 'appendRequest':
    case 'snapshot':
      // Send the stale leader the current term. Otherwise a node whose term has run ahead would
      // reject every leader without any of them finding out.
      queueReply(raft, from, { kind: 'appendReply', term, matched: 0 as LogIndex });
      return true;
    case 'heartbeat':
      queueReply(raft, from, { kind: 'heartbeatReply', term, round: 0 });
      return true;
    case 'voteRequest':
      queueReply(raft, from, { kind: 'voteReply', term, granted: false, doubt: null });
      return true;
    // The handlers of these messages check the term themselves or do not depend on it.
    case 'preVoteRequest':
    case 'preVoteReply':
    case 'readRequest':
    case 'readReply':
    case 'lookFor':
    case 'removed':
      return false;
    case 'voteReply':
    case 'appendReply':
    case 'appendRefusal':
    case 'heartbeatReply':
    case 'timeoutNow':
      return true;
  }
}

function handleMessage(raft: RaftState, { from, boot, message }: InputOf<'message'>): void {
  // Most messages are ignored unless they belong to the current term. The exceptions change neither
  // term nor vote.
  const isCurrentTerm = message.term === raft.term;
  switch (message.kind) {
    case 'preVoteRequest':
      return onPreVoteRequest(raft, from, message);
    case 'preVoteReply':
      return onPreVoteReply(raft, from, message);
    case 'readRequest':
      return onReadRequest(raft, { from, boot }, message);
    case 'readReply':
      return onReadReply(raft, message);
    case 'lookFor':
      return;
    case 'removed':
      return onRemoved(raft, from, message);
    case 'voteRequest':
      if (isCurrentTerm) onVoteRequest(raft, from, message);
      return;
    case 'voteReply':
      if (isCurrentTerm) onVoteReply(raft, from, message);
      return;
    case 'timeoutNow':
      if (isCurrentTerm) onTimeoutNow(raft, from, message);
      return;
    case 'appendReply':
      if (isCurrentTerm) onAppendReply(raft, { from, boot }, message);
      return;
    case 'appendRefusal':
      if (isCurrentTerm) onAppendRefusal(raft, { from, boot }, message);
      return;
    case 'heartbeatReply':
      if (!isCurrentTerm) return;
      onHeartbeatReply(raft, { from, boot });
      onRoundAcknowledged(raft, { from, boot }, message);
      return;
    case 'appendRequest':
      followLeader(raft, from);
      return onAppendRequest(raft, from, message);
    case 'heartbeat':
      followLeader(raft, from);
      return onHeartbeat(raft, from, message);
    case 'snapshot':
      followLeader(raft, from);
      return onSnapshot(raft, from, message);
  }
}
