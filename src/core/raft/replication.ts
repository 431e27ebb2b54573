// Log replication: appending, sending, acknowledging and committing entries (Raft 5.3).
import type { ClusterTime, LogIndex, NodeId } from '../../base/index.ts';
import {
  assert,
  clusterTime,
  listMembers,
  logIndex,
  must,
  nextIndex,
  noIndex,
  previousIndex,
} from '../../base/index.ts';
import { comparePositions, entryBytes, maxIndex, minIndex } from './log.ts';
import {
  acknowledgeMatched,
  hasAcknowledged,
  queueReply,
  queueRequest,
  recordTruncation,
} from './output.ts';
import {
  acknowledge,
  createProgress,
  finishCatchUpRound,
  isRecentlyActive,
  recordRejection,
  recordReply,
  toProbe,
  toSnapshot,
} from './progress.ts';
import { quorumIndex } from './quorum.ts';
import type { MembershipRecord, RaftState } from './state.ts';
import { effectiveMembership } from './state.ts';
import type { Entry, EntryPayload, FollowerProgress, Message, Position, Role } from './types.ts';

export type Leader = Extract<Role, { kind: 'leader' }>;
type MessageOf<K extends Message['kind']> = Extract<Message, { kind: K }>;
export type ReplySender = { readonly from: NodeId; readonly boot: FollowerProgress['boot'] };

// --- the local log ---

/** Appends an entry to the local log. A membership entry takes effect immediately (R10). */
export function appendEntry(raft: RaftState, entry: Entry): void {
  assert(entry.term <= raft.term, 'R2: terms in the log must not exceed the current term');
  raft.log.append(entry);
  if (entry.kind === 'membership') {
    raft.memberships.push({
      at: { index: entry.index, term: entry.term },
      membership: entry.membership,
    });
    reportMembership(raft);
  }
}

function truncateFrom(raft: RaftState, index: LogIndex): void {
  assert(index > raft.commitIndex, 'R7: committed entries must not be truncated');
  raft.log.truncateFrom(index);
  recordTruncation(raft, index);
  const before = effectiveMembership(raft);
  // Roll the effective membership back with the log, based on the entries that remain
  // (openraft#1808).
  while (effectiveMembership(raft).at.index >= index && raft.memberships.length > 1)
    raft.memberships.pop();
  if (effectiveMembership(raft) !== before) reportMembership(raft);
}

export function reportMembership(raft: RaftState): void {
  raft.outbox.notices.push({
    kind: 'membership',
    ...toMembershipNotice(effectiveMembership(raft)),
  });
}

const toMembershipNotice = ({ at: position, membership }: MembershipRecord) => ({
  membership,
  position,
});

/** Advances the commit index. A lower index is ignored. */
export function commitThrough(raft: RaftState, index: LogIndex): void {
  if (index <= raft.commitIndex) return;
  assert(index <= raft.log.lastIndex, 'R1: commit <= last');
  if (raft.role.kind === 'leader') {
    for (let i = nextIndex(raft.commitIndex); i <= index; i = nextIndex(i)) {
      raft.uncommittedBytes -= entryBytes(
        must(raft.log.at(i), 'uncommitted entries must be in the log'),
      );
    }
  }
  raft.commitIndex = index;
}

// --- the leader -------------------------------------------------------------------------------

/**
 * Appends an entry in the leader's term. `time` is raised to the last entry's time if it is
 * earlier.
 */
export function appendAsLeader(raft: RaftState, payload: EntryPayload, time: ClusterTime): Entry {
  const index = nextIndex(raft.log.lastIndex);
  return appendOwn(raft, { index, term: raft.term, time: timeAfter(raft, time), ...payload });
}

/** Like `appendAsLeader`, but allocates only the entry, because commands are the hot path. */
export function appendCommand(raft: RaftState, bytes: Uint8Array, time: ClusterTime): void {
  const index = nextIndex(raft.log.lastIndex);
  const { term } = raft;
  appendOwn(raft, { index, term, time: timeAfter(raft, time), kind: 'command', bytes });
}

const timeAfter = ({ log }: RaftState, time: ClusterTime): ClusterTime =>
  clusterTime(Math.max(time, log.lastTime));

function appendOwn(raft: RaftState, entry: Entry): Entry {
  assert(raft.role.kind === 'leader', 'only the leader can create entries');
  appendEntry(raft, entry);
  raft.uncommittedBytes += entryBytes(entry);
  return entry;
}

/**
 * Commits the highest index stored by a quorum, if that entry is from the current term (Raft 5.3,
 * 5.4.2; figure 8).
 */
export function commitByCounting(raft: RaftState, leader: Leader): void {
  const { membership } = effectiveMembership(raft);
  const index = quorumIndex(membership, (id) => getMatched(raft, leader, id));
  if (index <= raft.commitIndex) return;
  // R6: only entries of the current term are committed by counting replicas. Earlier entries commit
  // with them.
  if (raft.log.termAt(index) !== raft.term) return;
  commitThrough(raft, index);
}

function getMatched(raft: RaftState, leader: Leader, id: NodeId): LogIndex {
  // Like any follower, the leader counts only its durable entries (thesis 10.2.1).
  if (id === raft.id) return raft.durableIndex;
  return leader.progressById.get(id)?.matched ?? noIndex;
}

/**
 * Maintains a progress record for every other member, and for removed nodes that have yet to learn
 * of their removal.
 */
export function syncProgress(raft: RaftState, leader: Leader): void {
  const { at, membership } = effectiveMembership(raft);
  const members = listMembers(membership);
  for (const id of members) {
    if (id === raft.id) continue;
    const known = leader.progressById.get(id);
    if (known === undefined || known.pendingRemoval !== null) {
      const fresh = createProgress(raft.log.lastIndex);
      if (known !== undefined) fresh.boot = known.boot;
      leader.progressById.set(id, fresh);
    }
  }
  for (const [id, progress] of leader.progressById) {
    if (!members.includes(id)) progress.pendingRemoval ??= { finalIndex: at.index, ticks: 0 };
  }
}

/**
 * Sends each follower the entries that flow control allows. Called once per loop iteration, which
 * batches them.
 */
export function sendAppends(raft: RaftState, leader: Leader): void {
  const cache: AppendCache = { message: null };
  for (const [id, progress] of leader.progressById) {
    switch (progress.flow.mode) {
      case 'probe':
        sendProbe(raft, id, progress, cache);
        break;
      case 'replicate':
        sendStream(raft, id, progress, cache);
        break;
      case 'snapshot':
        break;
    }
  }
}

/**
 * A probe whose entries would exceed this size is sent without them. Every heartbeat reply repeats
 * the probe, and on a slow link the copies would delay the entries that the follower needs.
 */
const probeBytesMax = 16 * 1024;

/** Caches the last request built, so that followers at the same index share it. */
type AppendCache = { message: MessageOf<'appendRequest'> | null };

function sendProbe(
  raft: RaftState,
  id: NodeId,
  progress: FollowerProgress,
  cache: AppendCache,
): void {
  if (progress.flow.mode !== 'probe' || progress.flow.isPaused) return;
  if (progress.next < raft.log.firstIndex) {
    sendSnapshot(raft, id, progress);
    return;
  }
  progress.flow.isPaused = true;
  const bytes = windowFrom(raft, progress).reduce((sum, entry) => sum + entryBytes(entry), 0);
  if (bytes > probeBytesMax) sendEmptyAppend(raft, id, progress);
  else sendAppend(raft, id, progress, cache);
}

function sendStream(
  raft: RaftState,
  id: NodeId,
  progress: FollowerProgress,
  cache: AppendCache,
): void {
  const { flow } = progress;
  if (flow.mode !== 'replicate') return;
  if (progress.next < raft.log.firstIndex) {
    toProbe(progress, progress.next, false);
    sendProbe(raft, id, progress, cache);
    return;
  }
  const { inFlightMessagesMax, inFlightBytesMax } = raft.options;
  let sentAny = false;
  while (progress.next <= raft.log.lastIndex) {
    if (flow.inFlight.length >= inFlightMessagesMax || flow.inFlightBytes >= inFlightBytesMax)
      break;
    const { entries } = sendAppend(raft, id, progress, cache);
    const last = logIndex(progress.next + entries.length - 1);
    let bytes = 0;
    for (const entry of entries) bytes += entryBytes(entry);
    flow.inFlight.push({ last, bytes });
    flow.inFlightBytes += bytes;
    progress.next = nextIndex(last);
    sentAny = true;
  }
  // When idle, send a new commit index immediately, or the last write would wait for a heartbeat.
  // Under load, it is sent with the next entries or the next commit. A follower can only commit
  // entries that were sent to it.
  const usableCommit = minIndex(raft.commitIndex, previousIndex(progress.next));
  const isIdle = raft.commitIndex === raft.log.lastIndex;
  if (
    !sentAny &&
    (progress.needsEmptyAppend || (isIdle && usableCommit > progress.sentCommitIndex))
  ) {
    sendEmptyAppend(raft, id, progress);
  }
  progress.needsEmptyAppend = false;
}

/**
 * Sends one request with as many entries from `next` onwards as fit in a message, possibly none.
 */
function sendAppend(
  raft: RaftState,
  id: NodeId,
  progress: FollowerProgress,
  cache: AppendCache,
): MessageOf<'appendRequest'> {
  const previous = previousIndex(progress.next);
  if (cache.message === null || cache.message.previous.index !== previous) {
    const previousTerm = must(
      raft.log.termAt(previous),
      'the entry before an append must have a known term',
    );
    cache.message = {
      kind: 'appendRequest',
      term: raft.term,
      previous: { index: previous, term: previousTerm },
      commit: raft.commitIndex,
      entries: windowFrom(raft, progress),
    };
  }
  progress.sentCommitIndex = raft.commitIndex;
  queueRequest(raft, id, cache.message);
  return cache.message;
}

/** Sends the commit index and checks that the follower has all entries before `next`. */
function sendEmptyAppend(raft: RaftState, id: NodeId, progress: FollowerProgress): void {
  const index = previousIndex(progress.next);
  const term = must(raft.log.termAt(index), 'the entry before an append must have a known term');
  const commit = raft.commitIndex;
  progress.sentCommitIndex = commit;
  const previous = { index, term };
  queueRequest(raft, id, { kind: 'appendRequest', term: raft.term, previous, commit, entries: [] });
}

/**
 * Returns the entries from `next` that fit in one message. An oversized first entry is included, so
 * there is never a gap (logcabin#160).
 */
function windowFrom(raft: RaftState, { next }: FollowerProgress): Entry[] {
  const { log, options } = raft;
  return log.sliceLimited(next, log.lastIndex, options.appendEntriesMax, options.appendBytesMax);
}

/**
 * Sends the latest snapshot to a follower that needs compacted entries, provided that the follower
 * is responsive.
 */
function sendSnapshot(raft: RaftState, id: NodeId, progress: FollowerProgress): void {
  if (!isRecentlyActive(progress, raft.options.electionTimeoutTicks)) return;
  const meta = raft.snapshot;
  toSnapshot(progress, meta.index, raft.commitIndex);
  queueRequest(raft, id, { kind: 'snapshot', term: raft.term, meta });
}

/** Sends a heartbeat to every follower. `round` lets the replies confirm pending reads. */
export function sendHeartbeats(raft: RaftState, leader: Leader): void {
  raft.isHeartbeatDue = false;
  raft.ticksSinceHeartbeat = 0;
  const { term } = raft;
  const { lastRoundNumber } = raft.reads;
  for (const [id, { matched }] of leader.progressById) {
    // A heartbeat has no log consistency check, so it may only commit entries that the follower has
    // acknowledged.
    const commit = minIndex(matched, raft.commitIndex);
    queueRequest(raft, id, {
      kind: 'heartbeat',
      term,
      commit,
      newest: raft.commitIndex,
      round: lastRoundNumber,
    });
  }
}

/**
 * Records a reply and returns the sender's progress. Returns `null` if the sender is unknown or the
 * reply is from an older boot.
 */
export function acceptReply(
  raft: RaftState,
  leader: Leader,
  sender: ReplySender,
): FollowerProgress | null {
  const progress = leader.progressById.get(sender.from);
  if (progress === undefined) return null;
  return recordReply(progress, sender.boot, raft.commitIndex) ? progress : null;
}

export function onAppendReply(
  raft: RaftState,
  sender: ReplySender,
  m: MessageOf<'appendReply'>,
): void {
  if (raft.role.kind !== 'leader') return;
  const progress = acceptReply(raft, raft.role, sender);
  if (progress === null) return;
  if (m.matched > raft.log.lastIndex) {
    // The follower has committed entries that the voters have lost. Probing at the leader's last
    // entry lets it detect that.
    toProbe(progress, nextIndex(raft.log.lastIndex), true);
    return;
  }
  acknowledge(progress, m.matched, raft.log.firstIndex);
  commitByCounting(raft, raft.role);
  finishCatchUpRound(progress, raft.commitIndex);
  const { pendingRemoval } = progress;
  if (pendingRemoval === null || raft.commitIndex < pendingRemoval.finalIndex) return;
  const hasSeenRemoval =
    progress.matched >= pendingRemoval.finalIndex &&
    progress.sentCommitIndex >= pendingRemoval.finalIndex;
  if (hasSeenRemoval) raft.role.progressById.delete(sender.from);
}

export function onAppendRefusal(
  raft: RaftState,
  sender: ReplySender,
  m: MessageOf<'appendRefusal'>,
): void {
  if (raft.role.kind !== 'leader') return;
  const progress = acceptReply(raft, raft.role, sender);
  if (progress === null) return;
  recordRejection(
    progress,
    m.previous,
    raft.log.lastIndexWithTermAtMost(m.hint.index, m.hint.term),
  );
}

export function onHeartbeatReply(raft: RaftState, sender: ReplySender): void {
  if (raft.role.kind !== 'leader') return;
  const progress = acceptReply(raft, raft.role, sender);
  if (progress === null) return;
  const { flow } = progress;
  if (flow.mode === 'probe') flow.isPaused = false;
  // The follower replies to heartbeats but has not acknowledged the appends in flight. One may be
  // lost, and checking is cheap.
  else if (flow.mode === 'replicate' && progress.matched < progress.next - 1)
    progress.needsEmptyAppend = true;
}

/** Stops tracking a removed node one election timeout after its removal commits. */
export function tickRemovedFollowers(raft: RaftState, leader: Leader): void {
  for (const [id, { pendingRemoval }] of leader.progressById) {
    if (pendingRemoval === null || raft.commitIndex < pendingRemoval.finalIndex) continue;
    pendingRemoval.ticks++;
    if (pendingRemoval.ticks >= raft.options.electionTimeoutTicks) leader.progressById.delete(id);
  }
}

// --- the follower -----------------------------------------------------------------------------

export function onAppendRequest(
  raft: RaftState,
  from: NodeId,
  m: MessageOf<'appendRequest'>,
): void {
  const { log } = raft;
  const { index, term } = m.previous;
  const conflicts = (position: Position): boolean => conflictsWithCommitted(raft, position);
  if (conflicts(m.previous) || (index < raft.commitIndex && m.entries.some(conflicts))) {
    raft.outbox.notices.push({ kind: 'committedConflict', peer: from });
    return;
  }
  // Entries before the base are committed, so they match every leader's log (R7).
  if (index >= log.base.index && log.termAt(index) !== term) {
    // Reply false if the log holds no entry at the previous index with its term (Raft 5.3).
    const hint = log.lastIndexWithTermAtMost(minIndex(index, log.lastIndex), term);
    const hintTerm = must(log.termAt(hint), 'the two logs must agree at the base');
    queueReply(raft, from, {
      kind: 'appendRefusal',
      term: raft.term,
      previous: index,
      hint: { index: hint, term: hintTerm },
    });
    return;
  }
  const next = m.entries.find(
    (entry) => entry.index > log.base.index && log.termAt(entry.index) !== entry.term,
  );
  const held = next === undefined ? null : log.at(logIndex(next.index - 1));
  if (next !== undefined && held !== null && next.time < held.time) {
    // Cluster time never decreases within a log, so the leader must have a different entry at the
    // preceding index and term.
    raft.outbox.notices.push({ kind: 'committedConflict', peer: from });
    return;
  }
  if (next !== undefined && isLogContested(raft) && hasCommandFrom(raft, next.index)) {
    raft.outbox.notices.push({ kind: 'contestedConflict', peer: from });
    return;
  }
  for (const entry of m.entries) appendOrKeep(raft, entry);
  const through = logIndex(index + m.entries.length);
  const committed = raft.commitIndex;
  // Adopt the leader's commit index, up to the last entry that this request verified (Raft figure
  // 2).
  commitThrough(raft, minIndex(m.commit, through));
  const matched = maxIndex(through, raft.commitIndex);
  // A request that only advances the commit index needs no second acknowledgement. If the first was
  // lost, the leader sends another empty append.
  const isCommitOnly = m.entries.length === 0 && raft.commitIndex > committed;
  if (!isCommitOnly || !hasAcknowledged(raft, from, matched))
    acknowledgeMatched(raft, from, matched);
}

/**
 * Returns true if a log that contains this position must lack an entry that is committed on this
 * node. Relies on terms never decreasing within a log.
 */
export function conflictsWithCommitted(
  { log, commitIndex }: RaftState,
  { index, term }: Position,
): boolean {
  if (index < log.base.index) return term > log.base.term;
  if (index > commitIndex)
    return term < must(log.termAt(commitIndex), 'the commit index must be within the log');
  return log.termAt(index) !== term;
}

/** Returns true if the log may have acknowledged entries that the leader lacks. */
export const isLogContested = ({ contestedAfter, log }: RaftState): boolean =>
  contestedAfter !== null && comparePositions(log.last, contestedAfter) > 0;

function hasCommandFrom({ log }: RaftState, index: LogIndex): boolean {
  for (let i = index; i <= log.lastIndex; i = nextIndex(i))
    if (log.at(i)?.kind === 'command') return true;
  return false;
}

function appendOrKeep(raft: RaftState, entry: Entry): void {
  const { log } = raft;
  if (entry.index <= log.base.index) return;
  const held = log.termAt(entry.index);
  // Keep a matching entry and everything after it, because the request may be stale.
  if (held === entry.term) return;
  // Delete a conflicting entry and all that follow it (Raft 5.3).
  if (held !== null) truncateFrom(raft, entry.index);
  appendEntry(raft, entry);
}

export function onHeartbeat(raft: RaftState, from: NodeId, m: MessageOf<'heartbeat'>): void {
  // `m.commit` is based on what this node acknowledged, possibly before a restart. If `suspect` is
  // set, the node may have lost those entries and have older ones in their place, so it waits for
  // an append, which checks consistency.
  if (raft.suspect === null) commitThrough(raft, minIndex(m.commit, raft.log.lastIndex));
  queueReply(raft, from, { kind: 'heartbeatReply', term: raft.term, round: m.round });
}
