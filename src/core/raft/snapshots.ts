// Installing a snapshot from the leader, tracking snapshots sent to followers, and compacting the
// log.
import type { LogIndex, NodeId } from '../../base/index.ts';
import { assert, nextIndex } from '../../base/index.ts';
import { acknowledgeMatched } from './output.ts';
import { toProbe } from './progress.ts';
import type { Leader } from './replication.ts';
import {
  commitThrough,
  conflictsWithCommitted,
  isLogContested,
  reportMembership,
} from './replication.ts';
import type { RaftState } from './state.ts';
import type { FollowerProgress, Input, Message, SnapshotMeta } from './types.ts';

/**
 * Handles a snapshot from the leader. The driver has already received and durably stored its data.
 */
export function onSnapshot(
  raft: RaftState,
  from: NodeId,
  { meta }: Extract<Message, { kind: 'snapshot' }>,
): void {
  if (conflictsWithCommitted(raft, meta)) {
    raft.outbox.notices.push({ kind: 'committedConflict', peer: from });
    return;
  }
  if (meta.index > raft.commitIndex) {
    // If the log contains the snapshot's last entry, keep the entries that follow it (Raft figure
    // 13, step 6).
    if (raft.log.contains(meta)) commitThrough(raft, meta.index);
    else if (isLogContested(raft)) {
      // A snapshot does not show whether its history includes this log.
      raft.outbox.notices.push({ kind: 'contestedConflict', peer: from });
      return;
    } else installSnapshot(raft, meta);
  }
  acknowledgeMatched(raft, from, raft.commitIndex);
}

/**
 * Discards the entire log and resets the indexes and membership to `meta` (Raft figure 13, step 7).
 */
function installSnapshot(raft: RaftState, meta: SnapshotMeta): void {
  const { log, outbox } = raft;
  const after = nextIndex(meta.index);
  // Saved entries beyond the snapshot must also be removed from disk. The snapshot supersedes a
  // pending truncation at an earlier index.
  const isSavedBeyond = outbox.firstUnsavedIndex > after || outbox.truncateFrom !== null;
  outbox.truncateFrom = isSavedBeyond ? after : null;
  log.resetTo({ index: meta.index, term: meta.term, time: meta.time });
  outbox.snapshot = meta;
  outbox.firstUnsavedIndex = after;
  raft.durableIndex = meta.index;
  raft.snapshot = meta;
  raft.commitIndex = meta.index;
  raft.lastEmittedCommitIndex = meta.index;
  raft.appliedIndex = meta.index;
  raft.memberships.length = 0;
  raft.memberships.push({ at: meta.membershipAt, membership: meta.membership });
  reportMembership(raft);
}

/** Records that a local snapshot is durable, and compacts the log up to `compactThrough`. */
export function onCompacted(raft: RaftState, input: Extract<Input, { kind: 'compacted' }>): void {
  const { meta, compactThrough } = input;
  assert(meta.index <= raft.appliedIndex, 'R1: snapshot <= applied');
  assert(compactThrough <= meta.index, 'only entries covered by a snapshot can be compacted');
  if (meta.index > raft.snapshot.index) raft.snapshot = meta;
  evictEntries(raft, compactThrough);
}

/** Drops entries from memory. The driver has them on disk, in its log or in a snapshot. */
export function evictEntries(raft: RaftState, through: LogIndex): void {
  if (through <= raft.log.base.index) return;
  assert(through <= raft.appliedIndex, 'only applied entries can be evicted');
  assert(through < raft.outbox.firstUnsavedIndex, 'only saved entries can be compacted');
  raft.log.compact(through);
  const { memberships } = raft;
  let covered = 0;
  while ((memberships[covered + 1]?.at.index ?? Infinity) <= through) covered++;
  memberships.splice(0, covered);
  assert(memberships.length > 0, 'R10: there must be an effective membership');
}

/**
 * Handles the end of a snapshot stream. Only the follower's acknowledgement proves that the
 * snapshot arrived.
 */
export function onSnapshotSent(
  raft: RaftState,
  input: Extract<Input, { kind: 'snapshotSent' }>,
): void {
  const progress = raft.role.kind === 'leader' ? raft.role.progressById.get(input.to) : undefined;
  if (progress === undefined || progress.flow.mode !== 'snapshot') return;
  if (progress.flow.snapshotIndex !== input.index) return;
  if (input.isDelivered) progress.flow.ticksSinceDelivery = 0;
  else probeAgain(progress);
}

/** Falls back to probing if a delivered snapshot is not acknowledged within an election timeout. */
export function tickSnapshots(raft: RaftState, leader: Leader): void {
  for (const progress of leader.progressById.values()) {
    const { flow } = progress;
    if (flow.mode !== 'snapshot' || flow.ticksSinceDelivery === null) continue;
    flow.ticksSinceDelivery++;
    if (flow.ticksSinceDelivery >= raft.options.electionTimeoutTicks) probeAgain(progress);
  }
}

/**
 * Pauses probing until the follower replies to a heartbeat, to avoid a tight retry loop on a
 * failing link.
 */
function probeAgain(progress: FollowerProgress): void {
  toProbe(progress, progress.next, true);
}
