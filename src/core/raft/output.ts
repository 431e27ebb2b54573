// Handlers queue messages and results in the outbox. `collectOutput` turns one loop iteration's
// outbox into an `Output`.
import type { LogIndex, NodeId } from '../../base/index.ts';
import { assert, nextIndex, previousIndex } from '../../base/index.ts';
import { minIndex } from './log.ts';
import type { RaftState } from './state.ts';
import { getLeader, isSoleVoter, isSoleVoterAfterCrash } from './state.ts';
import type {
  Envelope,
  Message,
  Output,
  PersistRequest,
  Position,
  RefusalReason,
} from './types.ts';

/** Queues a message that does not depend on durable state. */
export function queueRequest(raft: RaftState, to: NodeId, message: Message): void {
  raft.outbox.requests.push({ to, message });
}

/** Queues a message that is held back while the term or vote is being saved. */
export function queueReply(raft: RaftState, to: NodeId, message: Message): void {
  raft.outbox.replies.push({ to, message });
}

/** Queues a message that may be sent only after this iteration's state changes are durable (R8). */
export function queueAfterPersist(raft: RaftState, to: NodeId, message: Message): void {
  raft.outbox.messagesAfterPersist.push({ to, message });
}

/** Queues an acknowledgement to the leader `to` that the log is durable up to `matched`. */
export function acknowledgeMatched(raft: RaftState, to: NodeId, matched: LogIndex): void {
  const pending = raft.outbox.pendingAcknowledgement;
  if (pending !== null && pending.to === to && pending.term === raft.term) {
    if (pending.matched < matched) pending.matched = matched;
  } else {
    raft.outbox.pendingAcknowledgement = { to, term: raft.term, matched };
  }
}

/** Returns true if this node has already acknowledged `matched` to the leader `to` in this term. */
export function hasAcknowledged(raft: RaftState, to: NodeId, matched: LogIndex): boolean {
  const { lastAcknowledgement } = raft.outbox;
  return (
    lastAcknowledgement !== null &&
    lastAcknowledgement.to === to &&
    lastAcknowledgement.term === raft.term &&
    lastAcknowledgement.matched >= matched
  );
}

export function rejectRequest(
  raft: RaftState,
  requestId: number,
  reason: RefusalReason,
  detail: string,
): void {
  raft.outbox.receipts.push({ requestId, kind: 'refused', reason, detail });
}

export function completeRequest(raft: RaftState, requestId: number): void {
  raft.outbox.receipts.push({ requestId, kind: 'done' });
}

export function completeRead(raft: RaftState, requestId: number, index: LogIndex | null): void {
  raft.outbox.reads.push(index === null ? { requestId, index: null } : { requestId, index });
}

/**
 * Fails all pending reads so that their callers retry. Used when the leader changes or is unknown.
 */
export function failPendingReads(raft: RaftState): void {
  const { reads } = raft;
  for (const { readers } of reads.pendingRounds)
    for (const reader of readers) failRead(raft, reader);
  for (const reader of reads.nextRoundReaders) failRead(raft, reader);
  for (const { readIds } of reads.pendingRequests)
    for (const ref of readIds) completeRead(raft, ref, null);
  for (const ref of reads.unsentReadIds) completeRead(raft, ref, null);
  reads.pendingRounds = [];
  reads.nextRoundReaders = [];
  reads.pendingRequests = [];
  reads.unsentReadIds = [];
}

function failRead(raft: RaftState, reader: RaftState['reads']['nextRoundReaders'][number]): void {
  if (reader.kind === 'local') completeRead(raft, reader.requestId, null);
  else
    queueReply(raft, reader.from, {
      kind: 'readReply',
      term: raft.term,
      n: reader.requestNumber,
      index: null,
    });
}

export function reportRole(raft: RaftState): void {
  const { role, term } = raft;
  raft.outbox.notices.push({ kind: 'role', role: role.kind, term, leader: getLeader(raft) });
}

/**
 * Reports that the entries between the end of this log and `through`, which a voter may have had
 * and lost, will not be recovered.
 */
export function reportAbandonedEntries(
  raft: RaftState,
  lastAbandoned: Position,
  neverReachedQuorum: boolean,
): void {
  raft.outbox.notices.push({
    kind: 'entriesAbandoned',
    lastKept: raft.log.last,
    lastAbandoned,
    neverReachedQuorum,
  });
}

/**
 * Records that the pending disk write is durable.
 *
 * The log may have been truncated since the write started, and the removed entries may even have
 * been appended again and await another write. Only entries that have not changed since the write
 * started count as durable.
 *
 * @returns true if `through` identifies the pending write.
 */
export function recordPersisted(raft: RaftState, through: Position): boolean {
  const { outbox, log } = raft;
  const { savingThrough } = outbox;
  if (
    savingThrough === null ||
    savingThrough.index !== through.index ||
    savingThrough.term !== through.term
  ) {
    return false;
  }
  outbox.savingThrough = null;
  if (!log.contains(through)) return true;
  const durable = minIndex(through.index, previousIndex(outbox.firstUnsavedIndex));
  if (durable > raft.durableIndex) raft.durableIndex = durable;
  return true;
}

/**
 * Records a truncation: entries from `index` onwards are no longer durable or waiting to be saved.
 */
export function recordTruncation(raft: RaftState, index: LogIndex): void {
  const { outbox } = raft;
  if (index < outbox.firstUnsavedIndex) {
    outbox.firstUnsavedIndex = index;
    if (outbox.truncateFrom === null || index < outbox.truncateFrom) outbox.truncateFrom = index;
  }
  if (raft.durableIndex >= index) raft.durableIndex = previousIndex(index);
}

/** Drains the outbox into an `Output`. Returns `null` if there is nothing to do. */
export function collectOutput(raft: RaftState): Output | null {
  const { outbox } = raft;
  assert(outbox.savingThrough === null, 'N1: take must not be called while a save is pending');
  if (outbox.pendingAcknowledgement !== null) flushAcknowledgement(raft);
  const isHardStateChanged = outbox.hardStateChanged;
  const persist = collectPersist(raft);
  const committed = collectCommitted(raft);
  const { requests, replies, messagesAfterPersist, receipts, reads, notices } = outbox;
  const isEmpty =
    persist === null &&
    committed.length === 0 &&
    requests.length + replies.length + messagesAfterPersist.length === 0 &&
    receipts.length + reads.length + notices.length === 0;
  if (isEmpty) return null;
  outbox.requests = [];
  outbox.replies = [];
  outbox.messagesAfterPersist = [];
  outbox.receipts = [];
  outbox.reads = [];
  outbox.notices = [];
  return {
    persist,
    sendNow: concatEnvelopes(requests, isHardStateChanged ? [] : replies),
    sendAfterPersist: concatEnvelopes(messagesAfterPersist, isHardStateChanged ? replies : []),
    committed,
    receipts,
    reads,
    notices,
  };
}

const concatEnvelopes = (a: Envelope[], b: Envelope[]): Envelope[] =>
  b.length === 0 ? a : a.length === 0 ? b : [...a, ...b];

function flushAcknowledgement(raft: RaftState): void {
  const { pendingAcknowledgement } = raft.outbox;
  if (pendingAcknowledgement === null) return;
  raft.outbox.lastAcknowledgement = pendingAcknowledgement;
  const { to, term, matched } = pendingAcknowledgement;
  assert(matched <= raft.log.lastIndex, 'R8: only entries in the log can be acknowledged');
  queueAfterPersist(raft, to, { kind: 'appendReply', term, matched });
  raft.outbox.pendingAcknowledgement = null;
}

function collectPersist(raft: RaftState): PersistRequest | null {
  const { outbox, log } = raft;
  const hasEntries = outbox.firstUnsavedIndex <= log.lastIndex;
  const { snapshot, truncateFrom } = outbox;
  if (!outbox.hardStateChanged && !hasEntries && snapshot === null && truncateFrom === null) {
    return null;
  }
  const lastPosition = log.last;
  const upto = nextIndex(lastPosition.index);
  const persist: PersistRequest = {
    snapshot,
    hardState: outbox.hardStateChanged ? { term: raft.term, votedFor: raft.votedFor } : null,
    truncateFrom,
    entries: hasEntries ? log.slice(outbox.firstUnsavedIndex, upto) : [],
    lastPosition,
    isSoleVoter: isSoleVoter(raft) || isSoleVoterAfterCrash(raft),
    commitIndex: raft.commitIndex,
  };
  outbox.snapshot = null;
  outbox.hardStateChanged = false;
  outbox.truncateFrom = null;
  outbox.firstUnsavedIndex = upto;
  outbox.savingThrough = lastPosition;
  return persist;
}

function collectCommitted(raft: RaftState): Output['committed'] {
  const { lastEmittedCommitIndex, commitIndex, log } = raft;
  assert(
    lastEmittedCommitIndex <= commitIndex,
    'only committed entries can be passed to the driver',
  );
  if (lastEmittedCommitIndex === commitIndex) return [];
  raft.lastEmittedCommitIndex = commitIndex;
  return log.slice(nextIndex(lastEmittedCommitIndex), nextIndex(commitIndex));
}
