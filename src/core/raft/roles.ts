// Role transitions. Each one creates a new role object, so no state leaks from the previous role.
// The callers decide when to change role.
import type { NodeId, Term } from '../../base/index.ts';
import { assert, nextIndex } from '../../base/index.ts';
import { entryBytes } from './log.ts';
import { failPendingReads, reportRole } from './output.ts';
import type { Leader } from './replication.ts';
import { appendAsLeader, syncProgress } from './replication.ts';
import type { RaftState } from './state.ts';
import type { Role } from './types.ts';

/** Becomes a follower in `term`. `leader` is `null` if the leader is not known yet. */
export function becomeFollower(raft: RaftState, term: Term, leader: NodeId | null): void {
  assert(term >= raft.term, 'R3: the current term must not decrease');
  const wasLeading = raft.role.kind === 'leader';
  const isSame = raft.role.kind === 'follower' && raft.role.leader === leader && term === raft.term;
  if (isSame) return;
  if (term > raft.term) enterTerm(raft, term, null);
  setRole(raft, { kind: 'follower', leader });
  // Keep the election timer running, so that candidates that cannot win do not delay one that can.
  // Only a former leader restarts it.
  if (wasLeading) raft.electionElapsedTicks = 0;
  drawElectionTimeout(raft);
}

/** Records a message from the leader of the current term. */
export function followLeader(raft: RaftState, leader: NodeId): void {
  assert(raft.role.kind !== 'leader', 'R4: a term must not have two leaders');
  if (raft.role.kind !== 'follower' || raft.role.leader !== leader) {
    becomeFollower(raft, raft.term, leader);
  }
  raft.electionElapsedTicks = 0;
  raft.isLeaderSticky = true;
  raft.earlyCampaign = null;
  raft.termsToSkip = 0;
  raft.laggingCandidatePreVoteCount = 0;
}

/** Starts a pre-vote, which changes neither the term nor the vote (thesis 9.6). */
export function becomePreCandidate(raft: RaftState): void {
  assert(raft.role.kind !== 'leader', 'a leader must not campaign');
  setRole(raft, { kind: 'preCandidate', votesById: new Map() });
}

/** Starts a new term and votes for this node. The vote counts once it is durable. */
export function becomeCandidate(raft: RaftState): void {
  assert(raft.role.kind !== 'leader', 'a leader must not campaign');
  enterTerm(raft, (raft.term + 1) as Term, raft.id);
  setRole(raft, { kind: 'candidate', votesById: new Map() });
  raft.electionElapsedTicks = 0;
  drawElectionTimeout(raft);
}

/**
 * Becomes leader, probes every follower, and appends a no-op so that entries of earlier terms can
 * commit (Raft 8).
 */
export function becomeLeader(raft: RaftState): void {
  assert(raft.role.kind === 'candidate', 'a node must be a candidate to become leader');
  assert(raft.votedFor === raft.id, 'R4: a leader must have voted for itself');
  assert(raft.suspect === null, 'R12: a node that may have lost entries must not be leader');
  const { log } = raft;
  const termStartIndex = nextIndex(log.lastIndex);
  const leader: Leader = { kind: 'leader', progressById: new Map(), termStartIndex };
  raft.uncommittedBytes = 0;
  for (let i = nextIndex(raft.commitIndex); i < termStartIndex; i = nextIndex(i)) {
    const entry = log.at(i);
    if (entry !== null) raft.uncommittedBytes += entryBytes(entry);
  }
  setRole(raft, leader);
  raft.earlyCampaign = null;
  raft.laggingCandidatePreVoteCount = 0;
  raft.ticksSinceHeartbeat = 0;
  syncProgress(raft, leader);
  appendAsLeader(raft, { kind: 'noop' }, log.lastTime);
}

export function drawElectionTimeout(raft: RaftState): void {
  const { electionTimeoutTicks, prng } = raft.options;
  raft.randomElectionTimeoutTicks = electionTimeoutTicks + prng.below(electionTimeoutTicks);
}

function enterTerm(raft: RaftState, term: Term, votedFor: NodeId | null): void {
  raft.term = term;
  raft.votedFor = votedFor;
  raft.outbox.hardStateChanged = true;
}

function setRole(raft: RaftState, role: Role): void {
  if (raft.role.kind === 'leader') {
    raft.transfer = null;
    raft.isHeartbeatDue = false;
    raft.uncommittedBytes = 0;
  }
  failPendingReads(raft);
  raft.role = role;
  reportRole(raft);
}
