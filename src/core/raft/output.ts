// Handlers queue messages and results in the outbox. `collectOutput` turns one loop iteration's
// outbox into an `Output`.
import type { LogIndex, NodeId } from '../../base/index.ts';
import { assert, nextIndex, previousIndex } from '../../base/index.ts';
import { minIndex } from './log.ts';
import type { RaftState } from './state.ts';
import { getLeader, isSoleVoter, isSoleVoterAfterCrash } from './state.ts';
import type { Envelope, Message, Output, Persist, Position, RefusalReason } from './types.ts';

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
  raft.outbox.promises.push({ to, message });
}

/** Queues an acknowledgement to the leader `to` that the log is durable up to `matched`. */
export function acknowledgeMatched(raft: RaftState, to: NodeId, matched: LogIndex): void {
  const pending = raft.outbox.acknowledgement;
  if (pending !== null && pending.to === to && pending.term === raft.term) {
    if (pending.matched < matched) pending.matched = matched;
  } else {
    raft.outbox.acknowledgement = { to, term: raft.term, matched };
  }
}

/** Returns true if this node has already acknowledged `matched` to the leader `to` in this term. */
export function hasAcknowledged(raft: RaftState, to: NodeId, matched: LogIndex): boolean {
  const { acknowledged } = raft.outbox;
  return (
    acknowledged !== null &&
    acknowledged.to === to &&
    acknowledged.term === raft.term &&
    acknowledged.matched >= matched
  );
}

export function rejectRequest(
  raft: RaftState,
  ref: number,
  reason: RefusalReason,
  detail: string,
): void {
  raft.outbox.receipts.push({ ref, kind: 'refused', reason, detail });
}

export function completeRequest(raft: RaftState, ref: number): void {
  raft.outbox.receipts.push({ ref, kind: 'done' });
}

export function completeRead(raft: RaftState, ref: number, index: LogIndex | null): void {
  raft.outbox.reads.push(index === null ? { ref, index: null } : { ref, index });
}

/**
 * Fails all pending reads so that their callers retry. Used when the leader changes or is unknown.
 */
export function failPendingReads(raft: RaftState): void {
  const { reads } = raft;
  for (const { readers } of reads.rounds) for (const reader of readers) failRead(raft, reader);
  for (const reader of reads.joining) failRead(raft, reader);
  for (const { refs } of reads.requested) for (const ref of refs) completeRead(raft, ref, null);
  for (const ref of reads.waiting) completeRead(raft, ref, null);
  reads.rounds = [];
  reads.joining = [];
  reads.requested = [];
  reads.waiting = [];
}

function failRead(raft: RaftState, reader: RaftState['reads']['joining'][number]): void {
  if (reader.kind === 'local') completeRead(raft, reader.ref, null);
  else
    queueReply(raft, reader.from, { kind: 'readReply', term: raft.term, n: reader.n, index: null });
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
  through: Position,
  neverHeld: boolean,
): void {
  raft.outbox.notices.push({ kind: 'givenUp', after: raft.log.last, through, neverHeld });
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
  const { saving } = outbox;
  if (saving === null || saving.index !== through.index || saving.term !== through.term) {
    return false;
  }
  outbox.saving = null;
  if (!log.holds(through)) return true;
  const durable = minIndex(through.index, previousIndex(outbox.unsavedFrom));
  if (durable > raft.durableIndex) raft.durableIndex = durable;
  return true;
}

/**
 * Records a truncation: entries from `index` onwards are no longer durable or waiting to be saved.
 */
export function recordTruncation(raft: RaftState, index: LogIndex): void {
  const { outbox } = raft;
  if (index < outbox.unsavedFrom) {
    outbox.unsavedFrom = index;
    if (outbox.truncateFrom === null || index < outbox.truncateFrom) outbox.truncateFrom = index;
  }
  if (raft.durableIndex >= index) raft.durableIndex = previousIndex(index);
}

/** Drains the outbox into an `Output`. Returns `null` if there is nothing to do. */
export function collectOutput(raft: RaftState): Output | null {
  const { outbox } = raft;
  assert(outbox.saving === null, 'N1: take must not be called while a save is pending');
  if (outbox.acknowledgement !== null) flushAcknowledgement(raft);
  const isHardStateChanged = outbox.hardStateChanged;
  const persist = collectPersist(raft);
  const committed = collectCommitted(raft);
  const { requests, replies, promises, receipts, reads, notices } = outbox;
  const isEmpty =
    persist === null &&
    committed.length === 0 &&
    requests.length + replies.length + promises.length === 0 &&
    receipts.length + reads.length + notices.length === 0;
  if (isEmpty) return null;
  outbox.requests = [];
  outbox.replies = [];
  outbox.promises = [];
  outbox.receipts = [];
  outbox.reads = [];
  outbox.notices = [];
  return {
    persist,
    sendNow: concatEnvelopes(requests, isHardStateChanged ? [] : replies),
    sendAfterPersist: concatEnvelopes(promises, isHardStateChanged ? replies : []),
    committed,
    receipts,
    reads,
    notices,
  };
}

const concatEnvelopes = (a: Envelope[], b: Envelope[]): Envelope[] =>
  b.length === 0 ? a : a.length === 0 ? b : [...a, ...b];

function flushAcknowledgement(raft: RaftState): void {
  const { acknowledgement } = raft.outbox;
  if (acknowledgement === null) return;
  raft.outbox.acknowledged = acknowledgement;
  const { to, term, matched } = acknowledgement;
  assert(matched <= raft.log.lastIndex, 'R8: only entries in the log can be acknowledged');
  queueAfterPersist(raft, to, { kind: 'appendReply', term, matched });
  raft.outbox.acknowledgement = null;
}

function collectPersist(raft: RaftState): Persist | null {
  const { outbox, log } = raft;
  const hasEntries = outbox.unsavedFrom <= log.lastIndex;
  const { snapshot, truncateFrom } = outbox;
  if (!outbox.hardStateChanged && !hasEntries && snapshot === null && truncateFrom === null) {
    return null;
  }
  const through = log.last;
  const upto = nextIndex(through.index);
  const persist: Persist = {
    snapshot,
    hardState: outbox.hardStateChanged ? { term: raft.term, votedFor: raft.votedFor } : null,
    truncateFrom,
    entries: hasEntries ? log.slice(outbox.unsavedFrom, upto) : [],
    through,
    alone: isSoleVoter(raft) || isSoleVoterAfterCrash(raft),
  };
  outbox.snapshot = null;
  outbox.hardStateChanged = false;
  outbox.truncateFrom = null;
  outbox.unsavedFrom = upto;
  outbox.saving = through;
  return persist;
}

function collectCommitted(raft: RaftState): Output['committed'] {
  const { handedIndex, commitIndex, log } = raft;
  assert(handedIndex <= commitIndex, 'only committed entries can be passed to the driver');
  if (handedIndex === commitIndex) return [];
  raft.handedIndex = commitIndex;
  return log.slice(nextIndex(handedIndex), nextIndex(commitIndex));
}
