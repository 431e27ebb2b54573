// Invariants of each state and of each transition. `Raft` asserts the cheap ones on every step.
import type { LogIndex, NodeId, Term } from '../../base/index.ts';
import { assert, nextIndex } from '../../base/index.ts';
import type { RaftState } from './state.ts';
import { effectiveMembership, isEstablishedLeader } from './state.ts';
import type { FollowerProgress, Position } from './types.ts';

/**
 * The fields that `checkStep` needs from the previous state. The object is reused to avoid an
 * allocation per step.
 */
export type StateBeforeStep = {
  term: Term;
  votedFor: NodeId | null;
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  isLeader: boolean;
  lastLogPosition: Position;
};

export function createStateBeforeStep(raft: RaftState): StateBeforeStep {
  const mark: StateBeforeStep = {
    term: raft.term,
    votedFor: null,
    commitIndex: raft.commitIndex,
    appliedIndex: raft.appliedIndex,
    isLeader: false,
    lastLogPosition: raft.log.last,
  };
  return updateStateBeforeStep(mark, raft);
}

export function updateStateBeforeStep(mark: StateBeforeStep, raft: RaftState): StateBeforeStep {
  mark.term = raft.term;
  mark.votedFor = raft.votedFor;
  mark.commitIndex = raft.commitIndex;
  mark.appliedIndex = raft.appliedIndex;
  mark.isLeader = raft.role.kind === 'leader';
  mark.lastLogPosition = raft.log.last;
  return mark;
}

/** Asserts the invariants that relate the states before and after a step. O(1). */
export function checkStep(before: StateBeforeStep, after: RaftState): void {
  assert(after.term >= before.term, 'R3: the current term must not decrease');
  const isSameTerm = after.term === before.term;
  if (isSameTerm && before.votedFor !== null) {
    assert(after.votedFor === before.votedFor, 'R3: the vote must not change within a term');
  }
  assert(after.commitIndex >= before.commitIndex, 'R1: the commit index must not decrease');
  assert(after.appliedIndex >= before.appliedIndex, 'R1: the applied index must not decrease');
  const isLeader = after.role.kind === 'leader';
  if (isSameTerm && before.isLeader && isLeader) {
    assert(
      after.log.lastIndex >= before.lastLogPosition.index,
      'R7: a leader must not shorten its log',
    );
    const isKept =
      before.lastLogPosition.index < after.log.base.index ||
      after.log.contains(before.lastLogPosition);
    assert(isKept, 'R7: a leader must not overwrite its log');
    if (after.commitIndex > before.commitIndex) {
      const term = after.log.termAt(after.commitIndex);
      assert(term === after.term, 'R6: a leader commits by counting replicas only in its own term');
    }
  }
}

/** Asserts the invariants of a single state. O(members + in-flight appends). */
export function checkRaft(raft: RaftState): void {
  checkIndexes(raft);
  const { log, outbox } = raft;
  assert(log.last.term <= raft.term, 'R2: terms in the log must not exceed the current term');
  assert(raft.durableIndex <= log.lastIndex, 'R8: the durable index must be within the log');
  assert(raft.durableIndex < outbox.firstUnsavedIndex, 'R8: only saved entries can be durable');
  checkMemberships(raft);
  if (raft.role.kind === 'leader') {
    assert(raft.suspect === null, 'R12: a node that may have lost entries must not be leader');
    for (const progress of raft.role.progressById.values()) checkProgress(raft, progress);
  }
}

function checkIndexes(raft: RaftState): void {
  assert(raft.snapshot.index <= raft.appliedIndex, 'R1: snapshot <= applied');
  assert(raft.appliedIndex <= raft.lastEmittedCommitIndex, 'R1: applied <= handedIndex');
  assert(raft.lastEmittedCommitIndex <= raft.commitIndex, 'R1: handedIndex <= commit');
  assert(raft.commitIndex <= raft.log.lastIndex, 'R1: commit <= last');
  assert(raft.log.base.index <= raft.appliedIndex, 'R1: log base <= applied');
}

function checkMemberships(raft: RaftState): void {
  const { at } = effectiveMembership(raft);
  if (at.index > raft.log.base.index) {
    assert(raft.log.contains(at), 'R10: the effective membership must be in the log');
  }
  // Only a leader reliably knows that the joint membership before a final membership is committed.
  if (!isEstablishedLeader(raft)) return;
  const before = raft.memberships.at(-2);
  if (before !== undefined) {
    assert(before.at.index <= raft.commitIndex, 'R10: at most one membership may be uncommitted');
  }
}

function checkProgress(raft: RaftState, p: FollowerProgress): void {
  assert(p.matched >= 0, 'R9: 0 <= matched');
  assert(p.matched < p.next, 'R9: matched < next');
  assert(p.next <= raft.log.lastIndex + 1, 'R9: next <= last + 1');
  if (p.flow.mode !== 'replicate') return;
  let bytes = 0;
  let previous = p.matched;
  for (const sent of p.flow.inFlight) {
    assert(sent.last > previous, 'R9: in-flight appends must be in order and after matched');
    previous = sent.last;
    bytes += sent.bytes;
  }
  assert(previous < p.next, 'R9: in-flight appends must end before next');
  assert(
    bytes === p.flow.inFlightBytes,
    'R9: inFlightBytes must equal the size of the in-flight appends',
  );
  assert(
    p.flow.inFlight.length <= raft.options.inFlightMessagesMax,
    'N3: in-flight appends must not exceed the limit',
  );
}

/**
 * Asserts the invariants that need a scan of the whole log. Intended for tests and the simulator.
 */
export function checkLog(raft: RaftState): void {
  const { log, memberships } = raft;
  let term = log.base.term;
  let time = log.base.time;
  let membershipEntries = 0;
  for (let i = log.firstIndex; i <= log.lastIndex; i = nextIndex(i)) {
    const entry = log.at(i);
    assert(entry !== null && entry.index === i, 'the log must have no gaps');
    assert(entry.term >= term, 'R2: terms in the log must not decrease');
    assert(entry.time >= time, 'cluster time in the log must not decrease');
    term = entry.term;
    time = entry.time;
    if (entry.kind !== 'membership') continue;
    membershipEntries++;
    const isKnown = memberships.some(
      ({ at, membership }) => at.index === i && at.term === term && membership === entry.membership,
    );
    assert(isKnown, 'R10: every membership entry in the log must be tracked');
  }
  const inLog = memberships.filter(({ at }) => at.index > log.base.index).length;
  assert(inLog === membershipEntries, 'R10: every tracked membership must be in the log');
}
