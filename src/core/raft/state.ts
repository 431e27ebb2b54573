// The mutable state of the core. `Raft` owns it and passes it to the handlers.
import type { LogIndex, Membership, NodeId, Term } from '../../base/index.ts';
import {
  assert,
  isJoint,
  isMember,
  isVoter,
  must,
  nextIndex,
  noIndex,
  noTerm,
} from '../../base/index.ts';
import { comparePositions, RaftLog } from './log.ts';
import type {
  Envelope,
  Notice,
  Position,
  RaftOptions,
  ReadResult,
  Receipt,
  Role,
  SnapshotMeta,
} from './types.ts';

/** A membership and the position of its log entry (R10). */
export type MembershipRecord = { readonly at: Position; readonly membership: Membership };

/** Confirms to the leader of `term` that the local log is durable up to `matched`. */
export type Acknowledgement = { readonly to: NodeId; readonly term: Term; matched: LogIndex };

/** Work queued for the driver since the last `takeOutput`. */
export type RaftOutbox = {
  hardStateChanged: boolean;
  snapshot: SnapshotMeta | null;
  truncateFrom: LogIndex | null;
  /** The first entry that has not been passed to the driver for saving. */
  firstUnsavedIndex: LogIndex;
  /**
   * The last log position in the pending disk write, if any. `takeOutput` must not be called until that
   * write completes.
   */
  savingThrough: Position | null;
  /** Can be sent immediately. */
  requests: Envelope[];
  /** Can be sent immediately, unless the term or vote is being saved. */
  replies: Envelope[];
  /** Messages that must be sent only after the state is persisted (R8). */
  messagesAfterPersist: Envelope[];
  /**
   * A single acknowledgement that covers all appends of this loop iteration. It is sent after the
   * entries are persisted.
   */
  pendingAcknowledgement: Acknowledgement | null;
  /** The last acknowledgement passed to the driver. */
  lastAcknowledgement: Acknowledgement | null;
  receipts: Receipt[];
  reads: ReadResult[];
  notices: Notice[];
};

/** A waiter for a read barrier: a local read, or a follower's read requests up to number `requestNumber`. */
export type ReadWaiter =
  | { readonly kind: 'local'; readonly requestId: number }
  | { readonly kind: 'remote'; readonly from: NodeId; readonly requestNumber: number };

/**
 * A pending read barrier. Its readers get `index` once a quorum acknowledges `round` or a later
 * round.
 */
export type ReadRound = {
  readonly round: number;
  readonly index: LogIndex;
  readonly readers: readonly ReadWaiter[];
};

export type ReadState = {
  /** Leader: readers waiting for the next round. */
  nextRoundReaders: ReadWaiter[];
  /** Leader: rounds awaiting a quorum, oldest first. */
  pendingRounds: ReadRound[];
  /**
   * The latest round sent. Numbers are never reused, so an acknowledgement identifies one round.
   */
  lastRoundNumber: number;
  /** Follower: local reads waiting for the next request to the leader. */
  unsentReadIds: number[];
  /** Follower: requests awaiting a reply, oldest first. */
  pendingRequests: {
    readonly lastRequestNumber: number;
    readonly readIds: readonly number[];
    ageTicks: number;
  }[];
  /** The number of the latest request. Numbers are unique across restarts. */
  lastRequestNumber: number;
};

/** Schedules a few early campaigns after the link to the leader closes. */
export type EarlyCampaign = { ticksLeft: number; triesLeft: number };

export type LeadershipTransfer = {
  readonly to: NodeId;
  elapsedTicks: number;
  hasSentTimeoutNow: boolean;
};

export type RaftState = {
  readonly options: RaftOptions;
  readonly id: NodeId;
  /** Never decreases (R3). */
  term: Term;
  /** Set at most once per term (R3). */
  votedFor: NodeId | null;
  readonly log: RaftLog;
  /** The latest local snapshot that is durable or being saved. */
  snapshot: SnapshotMeta;
  /**
   * The highest index known to be committed. Never decreases.
   *
   * R1: snapshot <= applied <= commit <= last. It can exceed `durableIndex`, because a quorum of
   * other nodes can commit an entry before it is durable on this node.
   */
  commitIndex: LogIndex;
  /** Includes the entries that the driver replays by itself (`RaftOptions.replayThrough`). */
  appliedIndex: LogIndex;
  /** The last committed index passed to the driver. */
  lastEmittedCommitIndex: LogIndex;
  /**
   * The log on disk matches the in-memory log up to this index. A leader uses it as its own match
   * index.
   */
  durableIndex: LogIndex;
  /**
   * The memberships at the log base and in the log, oldest first. Never empty; the last one is in
   * effect (R10).
   */
  readonly memberships: MembershipRecord[];
  role: Role;
  /**
   * Non-leaders: ticks since this node last heard from the leader, granted a vote or campaigned.
   */
  electionElapsedTicks: number;
  /** This node campaigns when `electionElapsedTicks` reaches this value. */
  randomElectionTimeoutTicks: number;
  /**
   * Whether recent contact with the leader makes this node reject vote requests. Cleared when the
   * link to the leader closes.
   */
  isLeaderSticky: boolean;
  earlyCampaign: EarlyCampaign | null;
  /** Leader: ticks since the last heartbeat. */
  ticksSinceHeartbeat: number;
  isHeartbeatDue: boolean;
  /** Leader: bytes appended and not committed. */
  uncommittedBytes: number;
  transfer: LeadershipTransfer | null;
  readonly reads: ReadState;
  /** This node may have acknowledged entries up to this position and then lost them. */
  suspect: Position | null;
  /** The number of terms to skip before the next vote. See the `skipTerms` input. */
  termsToSkip: number;
  /**
   * Whether this node has already reported that it is the only voter and may have lost entries (the
   * `soleVoterSuspect` notice).
   */
  hasReportedSoleSuspect: boolean;
  /**
   * The number of pre-vote requests from voters with a less up-to-date log since the last contact
   * with a leader.
   */
  laggingCandidatePreVoteCount: number;
  /**
   * The position of the latest membership that a peer has reported. See the `membershipReported`
   * input.
   */
  reportedMembershipAt: Position | null;
  /** See the `contested` input. */
  contestedAfter: Position | null;
  /** This node's tree has diverged. Its log, term and vote are still valid. */
  isDiverged: boolean;
  readonly outbox: RaftOutbox;
};

export function createRaftState(options: RaftOptions): RaftState {
  const { snapshot, hardState, entries, suspect } = options;
  const start = options.replayThrough ?? snapshot;
  const base = { index: start.index, term: start.term, time: start.time };
  const log = new RaftLog(base, entries, options.packedEntries);
  assert(hardState.term >= log.last.term, 'R2: terms in the log must not exceed the current term');
  const memberships: MembershipRecord[] = [
    { at: start.membershipAt, membership: start.membership },
  ];
  for (const entry of entries) {
    if (entry.kind === 'membership') {
      memberships.push({ at: entry, membership: entry.membership });
    }
  }
  const isSuspect = suspect !== null && comparePositions(log.last, suspect) < 0;
  return {
    // Drop this reference to the entries, or they would stay in memory after compaction.
    options: { ...options, entries: [] },
    id: options.id,
    term: hardState.term,
    votedFor: hardState.votedFor,
    log,
    snapshot,
    commitIndex:
      options.isLogCommitted === true ? log.lastIndex : (options.commitIndex ?? base.index),
    appliedIndex: base.index,
    lastEmittedCommitIndex: base.index,
    durableIndex: log.lastIndex,
    memberships,
    role: { kind: 'follower', leader: null },
    electionElapsedTicks: 0,
    randomElectionTimeoutTicks: 1,
    isLeaderSticky: true,
    earlyCampaign: null,
    ticksSinceHeartbeat: 0,
    isHeartbeatDue: false,
    uncommittedBytes: 0,
    transfer: null,
    reads: createReadState(options),
    suspect: isSuspect ? suspect : null,
    termsToSkip: 0,
    hasReportedSoleSuspect: false,
    laggingCandidatePreVoteCount: 0,
    reportedMembershipAt: null,
    contestedAfter: null,
    isDiverged: false,
    outbox: createOutbox(log.lastIndex),
  };
}

/** Each boot numbers its read requests within a separate range of this size. */
const readsPerBoot = 2 ** 32;

function createReadState(options: RaftOptions): ReadState {
  // A late reply to a request from before a restart must not match a new request, because its index
  // may be stale.
  const requestNumber = options.bootNumber * readsPerBoot;
  assert(
    Number.isSafeInteger(requestNumber + readsPerBoot),
    'read request numbers must be safe integers',
  );
  return {
    nextRoundReaders: [],
    pendingRounds: [],
    lastRoundNumber: 0,
    unsentReadIds: [],
    pendingRequests: [],
    lastRequestNumber: requestNumber,
  };
}

const createOutbox = (lastIndex: LogIndex): RaftOutbox => ({
  hardStateChanged: false,
  snapshot: null,
  truncateFrom: null,
  firstUnsavedIndex: nextIndex(lastIndex),
  savingThrough: null,
  requests: [],
  replies: [],
  messagesAfterPersist: [],
  pendingAcknowledgement: null,
  lastAcknowledgement: null,
  receipts: [],
  reads: [],
  notices: [],
});

/**
 * Returns the effective membership: the latest in the snapshot and log, whether or not it is
 * committed (R10).
 */
export const effectiveMembership = (raft: RaftState): MembershipRecord =>
  must(raft.memberships.at(-1), 'there must be an effective membership');

/** Returns the last membership known to be committed. */
export function committedMembership(raft: RaftState): MembershipRecord {
  const known = membershipAtIndex(raft, raft.commitIndex);
  // A restart lowers the commit index. But only the last membership can be uncommitted, because a
  // leader appends one only after the previous one commits (R10).
  const before = raft.memberships.at(-2);
  return before !== undefined && before.at.index > known.at.index ? before : known;
}

/** Returns the last membership at or before `index`. */
export function membershipAtIndex(raft: RaftState, index: LogIndex): MembershipRecord {
  const { memberships } = raft;
  for (let i = memberships.length - 1; i > 0; i--) {
    const record = memberships[i];
    if (record !== undefined && record.at.index <= index) return record;
  }
  return must(memberships[0], 'the log must start with a membership');
}

/**
 * Returns the position of the last membership that includes this node, or index 0 if there is none.
 */
export function lastOwnMembershipPosition(raft: RaftState): Position {
  for (let i = raft.memberships.length - 1; i >= 0; i--) {
    const record = raft.memberships[i];
    if (record !== undefined && isMember(record.membership, raft.id)) return record.at;
  }
  return { index: noIndex, term: noTerm };
}

/** Returns true if the effective membership is uncommitted or joint. */
export function isChangePending(raft: RaftState): boolean {
  const { at, membership } = effectiveMembership(raft);
  return at.index > raft.commitIndex || isJoint(membership);
}

/** Returns true if this node is the leader and has committed an entry in its term. */
export const isEstablishedLeader = (raft: RaftState): boolean =>
  raft.role.kind === 'leader' && raft.commitIndex >= raft.role.termStartIndex;

export function getLeader(raft: RaftState): NodeId | null {
  if (raft.role.kind === 'leader') return raft.id;
  return raft.role.kind === 'follower' ? raft.role.leader : null;
}

/**
 * A non-voter campaigns after this many pre-vote requests from voters with older logs. The number
 * is high enough that a voter usually wins an election first.
 */
const preVoteRequestsMin = 3;

/**
 * Returns true if this node may campaign. Besides the current voters, this includes:
 *
 * - A voter of the committed membership. An uncommitted entry may remove the node with the most
 *   up-to-date log, and no other node could win (openraft#2091).
 * - A node that voters with older logs keep asking for its vote. If a voter was restored from an
 *   earlier copy of its data directory, a learner or removed node may have more entries than any voter.
 */
export function mayCampaign(raft: RaftState): boolean {
  if (raft.isDiverged || isSoleSuspectVoter(raft)) return false;
  const { membership } = effectiveMembership(raft);
  return (
    isVoter(membership, raft.id) ||
    raft.laggingCandidatePreVoteCount >= preVoteRequestsMin ||
    isVoter(committedMembership(raft).membership, raft.id)
  );
}

/**
 * Returns true if this node appears to be the only voter but may have lost entries. A lost entry
 * may have added other voters, so the node waits for one of them or for the operator.
 */
export const isSoleSuspectVoter = (raft: RaftState): boolean =>
  raft.suspect !== null && isSoleVoter(raft);

export const isSoleVoter = (raft: RaftState): boolean =>
  isSoleVoterIn(effectiveMembership(raft).membership, raft.id);

/**
 * Returns true if this node would be the only voter after losing its non-durable entries. No peer
 * could then help it recover lost entries, so a power failure must not leave it marked as
 * `suspect`.
 */
export const isSoleVoterAfterCrash = (raft: RaftState): boolean =>
  isSoleVoterIn(membershipAtIndex(raft, raft.durableIndex).membership, raft.id);

const isSoleVoterIn = ({ voters, outgoing }: Membership, id: NodeId): boolean =>
  outgoing === null && voters.length === 1 && voters[0] === id;
