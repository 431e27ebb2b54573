// Linearizable reads (ReadIndex, thesis 6.4). One round of heartbeats confirms leadership for all
// waiting reads. A read can only join a round that is sent after the read arrives.
import type { NodeId } from '../../base/index.ts';
import { completeRead, failPendingReads, queueReply, queueRequest } from './output.ts';
import { hasQuorum } from './quorum.ts';
import type { Leader, ReplySender } from './replication.ts';
import { acceptReply } from './replication.ts';
import type { RaftState, ReadWaiter } from './state.ts';
import { effectiveMembership, isEstablishedLeader, isSoleVoter } from './state.ts';
import type { FollowerProgress, Message } from './types.ts';

type MessageOf<K extends Message['kind']> = Extract<Message, { kind: K }>;

/** The maximum number of rounds in flight. Further reads wait and share the next round. */
const roundsMax = 8;

/**
 * Starts a local read. Without a leader it fails immediately, and the caller decides when to retry.
 */
export function onRead(raft: RaftState, requestId: number): void {
  if (raft.role.kind === 'leader') raft.reads.nextRoundReaders.push({ kind: 'local', requestId });
  else if (raft.role.kind === 'follower' && raft.role.leader !== null)
    raft.reads.unsentReadIds.push(requestId);
  else completeRead(raft, requestId, null);
}

// --- the leader ---------------------------------------------------------------------------------

export function onReadRequest(
  raft: RaftState,
  sender: ReplySender,
  m: MessageOf<'readRequest'>,
): void {
  const { from } = sender;
  if (raft.role.kind !== 'leader' || m.term !== raft.term) {
    queueReply(raft, from, { kind: 'readReply', term: raft.term, n: m.n, index: null });
    return;
  }
  const progress = raft.role.progressById.get(from);
  if (progress !== undefined && isConfirmedByRequest(raft, sender, progress)) {
    // No heartbeat precedes the reply, so the follower may not know that the index is committed.
    if (progress.sentCommitIndex < raft.commitIndex) progress.needsEmptyAppend = true;
    replyToReader(raft, { kind: 'remote', from, requestNumber: m.n }, raft.commitIndex);
    return;
  }
  // A reply to a follower's latest request also covers its earlier ones, so keep one item per
  // follower. This bounds the queue while the leader waits for the first commit of its term.
  const { nextRoundReaders } = raft.reads;
  const known = nextRoundReaders.findIndex(
    (reader) => reader.kind === 'remote' && reader.from === from,
  );
  const before = nextRoundReaders[known];
  if (before?.kind !== 'remote')
    nextRoundReaders.push({ kind: 'remote', from, requestNumber: m.n });
  else if (before.requestNumber < m.n)
    nextRoundReaders[known] = { kind: 'remote', from, requestNumber: m.n };
}

/**
 * Returns true if a read request confirms leadership without a round.
 *
 * A request in the leader's term shows that its sender had not voted in a later term when its reads
 * arrived, just as an acknowledgement of a round would. If the sender and the leader are a quorum,
 * as they are among three voters, no later leader can have been elected by then.
 */
function isConfirmedByRequest(
  raft: RaftState,
  { from, boot }: ReplySender,
  progress: FollowerProgress,
): boolean {
  // A node that runs on a reverted directory may have forgotten a vote.
  if (boot < progress.boot) return false;
  const { membership } = effectiveMembership(raft);
  return isEstablishedLeader(raft) && hasQuorum(membership, (id) => id === raft.id || id === from);
}

/**
 * Starts a round for all waiting reads.
 *
 * Does nothing until an entry of the current term is committed, because until then the commit index
 * may lag behind writes that an earlier leader acknowledged (etcd#7331).
 *
 * @returns true if heartbeats must be sent for a new round.
 */
export function startReadRound(raft: RaftState, leader: Leader): boolean {
  const { reads } = raft;
  // After a membership change, a pending round may already have a quorum, and no further reply
  // would trigger this check.
  if (reads.pendingRounds.length > 0) finishReadRounds(raft, leader);
  if (reads.nextRoundReaders.length === 0 || reads.pendingRounds.length >= roundsMax) return false;
  if (!isEstablishedLeader(raft)) return false;
  reads.lastRoundNumber++;
  reads.pendingRounds.push({
    round: reads.lastRoundNumber,
    index: raft.commitIndex,
    readers: reads.nextRoundReaders,
  });
  reads.nextRoundReaders = [];
  if (!isSoleVoter(raft)) return true;
  finishReadRounds(raft, leader);
  return false;
}

export function onRoundAcknowledged(
  raft: RaftState,
  sender: ReplySender,
  m: MessageOf<'heartbeatReply'>,
): void {
  if (raft.role.kind !== 'leader') return;
  const progress = acceptReply(raft, raft.role, sender);
  if (progress === null || m.round <= progress.ackedReadRound) return;
  progress.ackedReadRound = m.round;
  finishReadRounds(raft, raft.role);
}

/**
 * Completes every round that a quorum has acknowledged. Acknowledging a later round also counts.
 */
function finishReadRounds(raft: RaftState, leader: Leader): void {
  const { pendingRounds } = raft.reads;
  const { membership } = effectiveMembership(raft);
  let finished = 0;
  for (const { round, index, readers } of pendingRounds) {
    const hasAcknowledgedRound = (id: NodeId) =>
      id === raft.id || (leader.progressById.get(id)?.ackedReadRound ?? 0) >= round;
    if (!hasQuorum(membership, hasAcknowledgedRound)) break;
    finished++;
    for (const reader of readers) replyToReader(raft, reader, index);
  }
  if (finished > 0) pendingRounds.splice(0, finished);
}

function replyToReader(raft: RaftState, reader: ReadWaiter, index: RaftState['commitIndex']): void {
  if (reader.kind === 'local') {
    completeRead(raft, reader.requestId, index);
  } else {
    queueReply(raft, reader.from, {
      kind: 'readReply',
      term: raft.term,
      n: reader.requestNumber,
      index,
    });
  }
}

// --- the follower -------------------------------------------------------------------------------

/** Sends the leader one request for all reads that arrived since the previous request. */
export function requestReadIndex(raft: RaftState): void {
  const { reads } = raft;
  if (reads.unsentReadIds.length === 0) return;
  if (raft.role.kind !== 'follower' || raft.role.leader === null) {
    failPendingReads(raft);
    return;
  }
  reads.lastRequestNumber++;
  reads.pendingRequests.push({
    lastRequestNumber: reads.lastRequestNumber,
    readIds: reads.unsentReadIds,
    ageTicks: 0,
  });
  reads.unsentReadIds = [];
  queueRequest(raft, raft.role.leader, {
    kind: 'readRequest',
    term: raft.term,
    n: reads.lastRequestNumber,
  });
}

export function onReadReply(raft: RaftState, m: MessageOf<'readReply'>): void {
  const { pendingRequests } = raft.reads;
  // An index from another term may be older than what the current leader has committed.
  if (m.index !== null && m.term !== raft.term) return;
  let answered = 0;
  for (const { lastRequestNumber: requestNumber, readIds } of pendingRequests) {
    if (requestNumber > m.n) break;
    answered++;
    for (const ref of readIds) completeRead(raft, ref, m.index);
  }
  if (answered > 0) pendingRequests.splice(0, answered);
}

/** Restarts the timeout of pending reads, but not their retry interval. */
export function extendReadTimeouts(raft: RaftState): void {
  for (const pending of raft.reads.pendingRequests) pending.ageTicks %= raft.options.heartbeatTicks;
}

/** Retries pending requests every heartbeat interval, and fails them after an election timeout. */
export function tickReads(raft: RaftState): void {
  const { pendingRequests } = raft.reads;
  if (pendingRequests.length === 0) return;
  const { heartbeatTicks, electionTimeoutTicks } = raft.options;
  let isDue = false;
  for (const pending of pendingRequests) {
    pending.ageTicks++;
    isDue ||= pending.ageTicks % heartbeatTicks === 0;
  }
  let expired = 0;
  for (const { ageTicks, readIds } of pendingRequests) {
    if (ageTicks < electionTimeoutTicks) break;
    expired++;
    for (const ref of readIds) completeRead(raft, ref, null);
  }
  if (expired > 0) pendingRequests.splice(0, expired);
  const newest = pendingRequests.at(-1);
  const { role } = raft;
  if (!isDue || newest === undefined || role.kind !== 'follower' || role.leader === null) return;
  // Resend only the latest request, because its reply also covers the earlier ones.
  queueRequest(raft, role.leader, {
    kind: 'readRequest',
    term: raft.term,
    n: newest.lastRequestNumber,
  });
}
