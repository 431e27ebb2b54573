import type {
  BootNumber,
  ClusterTime,
  Direction,
  LogIndex,
  Membership,
  NodeId,
  Prng,
  Term,
} from '../../base/index.ts';

// --- the log ---

/** Identifies a log entry. Two logs that contain the same position are identical up to it (R5). */
export type Position = { readonly index: LogIndex; readonly term: Term };

export type EntryPayload =
  /** A new leader's first entry, which allows entries of earlier terms to commit. */
  | { readonly kind: 'noop' }
  /** Opaque to the core. The node decodes it when applying it to the tree. */
  | { readonly kind: 'command'; readonly bytes: Uint8Array }
  /** A joint or final membership. It takes effect as soon as it is appended. */
  | { readonly kind: 'membership'; readonly membership: Membership };

/**
 * The payload is inlined and command bytes are held once, because there can be hundreds of
 * thousands of entries after a restart.
 */
export type Entry = {
  readonly index: LogIndex;
  readonly term: Term;
  /** The leader's cluster time when it appended the entry. Never decreases within the log. */
  readonly time: ClusterTime;
} & EntryPayload;

/**
 * The persistent state besides the log. It must be durable before any message that depends on it is
 * sent (R8).
 */
export type HardState = { readonly term: Term; readonly votedFor: NodeId | null };

/** Describes the state that a snapshot covers. The log starts at the next index. */
export type SnapshotMeta = {
  readonly index: LogIndex;
  readonly term: Term;
  /** The cluster time of the entry at `index`. */
  readonly time: ClusterTime;
  /**
   * The effective membership at `index`, joint or final. `membershipAt` is the position of its
   * entry.
   */
  readonly membership: Membership;
  readonly membershipAt: Position;
};

/**
 * A voter's reply to a candidate. A granted vote carries a `doubt` if the voter may have
 * acknowledged, and then lost, entries up to that position that the candidate lacks. `voteOutcome`
 * explains how such votes count (R12). In a rejection, `doubt` is always `null`.
 */
export type VoteAnswer = { readonly granted: boolean; readonly doubt: Position | null };

// --- messages ---
//
// Delivery is best effort: a message may be lost, delayed, duplicated or reordered, but is never
// altered.

export type Message =
  /**
   * Asks whether the receiver would vote for the sender in `term`. `memberIndex` is the last
   * membership entry that includes the sender.
   */
  | {
      readonly kind: 'preVoteRequest';
      readonly term: Term;
      readonly last: Position;
      readonly memberIndex: LogIndex;
    }
  /** A grant echoes the request's `term`. A rejection carries the voter's current term. */
  | ({ readonly kind: 'preVoteReply'; readonly term: Term } & VoteAnswer)
  /**
   * `transfer` means that the leader requested this campaign, so voters may vote although the
   * leader is live.
   */
  | {
      readonly kind: 'voteRequest';
      readonly term: Term;
      readonly last: Position;
      readonly transfer: boolean;
      readonly memberIndex: LogIndex;
    }
  | ({ readonly kind: 'voteReply'; readonly term: Term } & VoteAnswer)
  /** A request without entries is a probe or delivers a new commit index. */
  | {
      readonly kind: 'appendRequest';
      readonly term: Term;
      readonly previous: Position;
      readonly commit: LogIndex;
      readonly entries: readonly Entry[];
    }
  /** Confirms that the follower's log is durable and matches the leader's up to `matched`. */
  | { readonly kind: 'appendReply'; readonly term: Term; readonly matched: LogIndex }
  /** The follower lacks the request's `previous` entry. `hint` is the best position to try next. */
  | {
      readonly kind: 'appendRefusal';
      readonly term: Term;
      readonly previous: LogIndex;
      readonly hint: Position;
    }
  /**
   * `commit` never exceeds the follower's match index. `newest` is the leader's commit index, which
   * the follower uses only to measure its lag. `round` is the latest read round.
   */
  | {
      readonly kind: 'heartbeat';
      readonly term: Term;
      readonly commit: LogIndex;
      readonly newest: LogIndex;
      readonly round: number;
    }
  | { readonly kind: 'heartbeatReply'; readonly term: Term; readonly round: number }
  /**
   * Requests one read index for all of a follower's waiting reads. `n` is the follower's request
   * number.
   */
  | { readonly kind: 'readRequest'; readonly term: Term; readonly n: number }
  /**
   * Reads up to request `n` may be served once `index` is applied. `index` is `null` if the sender
   * is no longer the leader.
   */
  | {
      readonly kind: 'readReply';
      readonly term: Term;
      readonly n: number;
      readonly index: LogIndex | null;
    }
  /**
   * Announces the snapshot at `meta`. The data is streamed separately, and the core sees this
   * message once it has arrived.
   */
  | { readonly kind: 'snapshot'; readonly term: Term; readonly meta: SnapshotMeta }
  /**
   * Tells the receiver to campaign immediately. Ignored unless its term matches and its log ends at
   * `last`.
   */
  | { readonly kind: 'timeoutNow'; readonly term: Term; readonly last: Position }
  /**
   * Asks whether the sender is still a member. Sent by a node that has no leader and may not
   * campaign.
   */
  | { readonly kind: 'lookFor'; readonly term: Term; readonly memberIndex: LogIndex }
  /** The receiver is not in the final membership that the sender applied at `membershipAt`. */
  | { readonly kind: 'removed'; readonly term: Term; readonly membershipAt: Position };

export type Envelope = { readonly to: NodeId; readonly message: Message };

// --- inputs and outputs ---

/** A change requested by an operator or the autopilot. */
export type MembershipChange =
  | { readonly kind: 'add'; readonly id: NodeId; readonly address: string }
  /** The learners in `along` become voters in the same joint change. */
  | { readonly kind: 'promote'; readonly id: NodeId; readonly along?: readonly NodeId[] }
  /**
   * Turns a voter into a learner. With `park`, the learner is promoted again only by an explicit
   * request.
   */
  | { readonly kind: 'demote'; readonly id: NodeId; readonly park: boolean }
  /** Removes a voter or a learner. */
  | { readonly kind: 'remove'; readonly id: NodeId }
  /**
   * Replaces voter `out` with learner `in` in one joint change. With `keep`, `out` remains as a
   * learner, which is not promoted automatically unless `park` is false.
   */
  | {
      readonly kind: 'replace';
      readonly out: NodeId;
      readonly in: NodeId;
      readonly keep: boolean;
      readonly park?: boolean | undefined;
    }
  | { readonly kind: 'setAddress'; readonly id: NodeId; readonly address: string };

export type Input =
  /** Sent every `limits.tickMs`. */
  | { readonly kind: 'tick' }
  /**
   * `boot` is the sender's boot number, which lets the leader detect that a follower has restarted.
   */
  | {
      readonly kind: 'message';
      readonly from: NodeId;
      readonly boot: BootNumber;
      readonly message: Message;
    }
  /** Appends the commands in order as one batch. Produces one receipt for `requestId`. */
  | {
      readonly kind: 'propose';
      readonly requestId: number;
      readonly commands: readonly Uint8Array[];
      readonly time: ClusterTime;
      readonly onlyInTerm: Term | null;
    }
  /**
   * If `ifMembershipAt` is set, the change is rejected as stale unless the effective membership is
   * at that position.
   */
  | {
      readonly kind: 'changeMembership';
      readonly requestId: number;
      readonly change: MembershipChange;
      readonly ifMembershipAt: Position | null;
      readonly time: ClusterTime;
    }
  /**
   * Transfers leadership to `to`, or to the most up-to-date voter if `to` is `null`. Produces a
   * receipt.
   */
  | { readonly kind: 'transfer'; readonly requestId: number; readonly to: NodeId | null }
  /** Starts a linearizable read. Produces one `ReadResult` for `requestId`. */
  | { readonly kind: 'read'; readonly requestId: number }
  /**
   * Reports that the last `persist` is durable. Entries truncated in the meantime do not count as
   * durable.
   */
  | { readonly kind: 'persisted'; readonly through: Position }
  /** Reports that the tree has applied all entries up to `through`. */
  | { readonly kind: 'applied'; readonly through: LogIndex }
  /**
   * Reports that a local snapshot at `meta` is durable. Entries up to `compactThrough` may be
   * discarded.
   */
  | { readonly kind: 'compacted'; readonly meta: SnapshotMeta; readonly compactThrough: LogIndex }
  /**
   * Drops applied entries from memory although no snapshot covers them. The driver must answer a
   * later `snapshot` message by sending them from its disk.
   */
  | { readonly kind: 'evict'; readonly through: LogIndex }
  /**
   * Reports that the snapshot stream to `to` has ended. `isDelivered` is true if the whole snapshot
   * at `index` was sent.
   */
  | {
      readonly kind: 'snapshotSent';
      readonly to: NodeId;
      readonly index: LogIndex;
      readonly isDelivered: boolean;
    }
  /** Campaigns now if there is no known leader, as if the election timeout had elapsed. */
  | { readonly kind: 'campaign' }
  /** The link to `peer` closed. If `peer` is the leader, this node campaigns early. */
  | { readonly kind: 'linkClosed'; readonly peer: NodeId }
  /** A slow message to or from `peer` made progress. Heartbeats or replies may be queued behind it. */
  | { readonly kind: 'linkProgress'; readonly peer: NodeId; readonly direction: Direction }
  /**
   * This node has lost the record of an earlier run, in which it may have voted in later terms. It
   * skips `count` terms before its next vote, unless it hears from a leader first. The count covers
   * the terms that peers know of, plus a margin if some peers could not be queried.
   */
  | { readonly kind: 'skipTerms'; readonly count: number }
  /**
   * Reports the position of the latest membership in which a peer claims to be a voter, or `null`
   * if there is none.
   */
  | { readonly kind: 'membershipReported'; readonly membershipAt: Position | null }
  /**
   * Reports that a revert may have made the cluster lose acknowledged entries beyond `after`, or with
   * `null` that this log is settled. Meanwhile the node discards no such entry.
   */
  | { readonly kind: 'contested'; readonly after: Position | null }
  /** Reports that this node's tree has diverged or recovered. A diverged node does not campaign. */
  | { readonly kind: 'diverged'; readonly isDiverged: boolean };

/** State to make durable, in this order: snapshot, hard state, truncation, entries. */
export type PersistRequest = {
  /** The log now starts after this snapshot, whose data is already durable. */
  readonly snapshot: SnapshotMeta | null;
  readonly hardState: HardState | null;
  /** Delete the entries from this index onwards before appending `entries`. */
  readonly truncateFrom: LogIndex | null;
  readonly entries: readonly Entry[];
  /** The current end of the log. Pass it back in the `persisted` input. */
  readonly lastPosition: Position;
  /**
   * True if this node is the only voter, or would be after a crash, so no peer could help it recover from
   * a torn write. Default: false.
   */
  readonly isSoleVoter?: boolean;
  /** The store may record this, so that a restart can leave the committed entries on disk. */
  readonly commitIndex?: LogIndex;
};

/** The immediate result of a proposal, membership change or transfer. */
export type Receipt =
  /**
   * The entries were appended at `firstIndex` .. `firstIndex + count - 1` in `term`. They are not committed
   * yet.
   */
  | {
      readonly requestId: number;
      readonly kind: 'appended';
      readonly firstIndex: LogIndex;
      readonly entryCount: number;
      readonly term: Term;
    }
  /** The change is already in effect, or the transfer has started. */
  | { readonly requestId: number; readonly kind: 'done' }
  /** The request was rejected and will never be appended. */
  | {
      readonly requestId: number;
      readonly kind: 'refused';
      readonly reason: RefusalReason;
      readonly detail: string;
    };

export type RefusalReason =
  | 'notLeader'
  | 'transferring'
  | 'overloaded'
  | 'changePending'
  | 'notReady'
  | 'stale'
  | 'notCaughtUp'
  | 'notAMember'
  | 'leaderLeaves'
  | 'tooMany'
  | 'lastVoter'
  /** The leader's disk is full. Only the node uses this reason, never the core. */
  | 'diskFull'
  /** The data has reached the memory quota. Only the node uses this reason, never the core. */
  | 'quota';

export type ReadResult =
  /** The read may be served once the tree has applied `index`. */
  | { readonly requestId: number; readonly index: LogIndex }
  /** There is no leader, or the leader changed during the read. The caller should retry. */
  | { readonly requestId: number; readonly index: null };

/** An informational event for logging, the node's status and the autopilot. */
export type Notice =
  | {
      readonly kind: 'role';
      readonly role: Role['kind'];
      readonly term: Term;
      readonly leader: NodeId | null;
    }
  | { readonly kind: 'membership'; readonly membership: Membership; readonly position: Position }
  /**
   * A peer claims that this node was removed. Confirm this with another node before acting on it.
   */
  | { readonly kind: 'removalReported'; readonly peer: NodeId; readonly membershipAt: Position }
  /**
   * This node became leader with a log that ends at `lastKept`, and abandoned the lost entries up to
   * `lastAbandoned`. If `neverReachedQuorum` is true, a quorum never stored them, so no acknowledged write is
   * lost. Otherwise every voter replied and none has them: they were either torn on every disk, or
   * corrupted on every disk, in which case acknowledged writes are lost. The operator should be
   * informed.
   */
  | {
      readonly kind: 'entriesAbandoned';
      readonly lastKept: Position;
      readonly lastAbandoned: Position;
      readonly neverReachedQuorum: boolean;
    }
  /**
   * A leader's log conflicts with entries committed on this node, because voters lost those entries
   * (restored data directories, failed disks) and continued without it. This node accepts no
   * entries from that leader and has to start over.
   */
  | { readonly kind: 'committedConflict'; readonly peer: NodeId }
  /** Like `committedConflict`, for entries that may have been committed. See the `contested` input. */
  | { readonly kind: 'contestedConflict'; readonly peer: NodeId }
  /**
   * This node is the only voter and may have lost entries. No peer can tell what was lost, so the
   * node does not become leader. Emitted once.
   */
  | { readonly kind: 'soleVoterSuspect'; readonly suspect: Position };

/** The work that the driver must perform, grouped by when it may happen. */
export type Output = {
  /** `null` if there is nothing to save. */
  readonly persist: PersistRequest | null;
  /** Messages that can be sent immediately. */
  readonly sendNow: readonly Envelope[];
  /** Messages that must be sent only after `persist` is durable (R8). */
  readonly sendAfterPersist: readonly Envelope[];
  /** Committed entries, in index order, each exactly once. */
  readonly committed: readonly Entry[];
  readonly receipts: readonly Receipt[];
  readonly reads: readonly ReadResult[];
  readonly notices: readonly Notice[];
};

// --- state ---

/** The leader's replication state for one follower. Mode-specific fields are in `flow`. */
export type FollowerProgress = {
  /** The highest index that the follower has acknowledged. 0 <= matched < next (R9). */
  matched: LogIndex;
  next: LogIndex;
  /**
   * The follower's boot number when it reported `matched`. A higher one resets `matched` to 0 and
   * the mode to probe.
   */
  boot: BootNumber;
  /** Ticks since the last reply of any kind. */
  ticksSinceReply: number;
  /**
   * Whether the follower has replied to this leader. Until it does, `ticksQuiet` counts from when
   * tracking started.
   */
  hasReplied: boolean;
  /** The highest commit index sent to the follower. */
  sentCommitIndex: LogIndex;
  /**
   * Send an append even if there are no new entries, because one may have been lost or the follower
   * waits for the commit index.
   */
  needsEmptyAppend: boolean;
  /** The latest read round that the follower has acknowledged to this leader. */
  ackedReadRound: number;
  /**
   * Set once a final membership without this follower is appended. The leader informs it and then
   * stops tracking it.
   */
  pendingRemoval: { readonly finalIndex: LogIndex; ticks: number } | null;
  /** The commit index when the current catch-up round started. */
  catchUpTargetIndex: LogIndex;
  /** Whether the follower has finished a catch-up round that started after its first reply. */
  hasFinishedCatchUpRound: boolean;
  flow: ReplicationFlow;
};

export type ReplicationFlow =
  /** The leader sends one request at a time until it finds an index where the logs match. */
  | { readonly mode: 'probe'; isPaused: boolean }
  /** The leader streams entries. `inFlight` lists the unacknowledged appends, oldest first. */
  | {
      readonly mode: 'replicate';
      inFlight: { readonly last: LogIndex; readonly bytes: number }[];
      inFlightBytes: number;
    }
  /** The follower needs compacted entries, so the leader is sending the snapshot at `snapshotIndex`. */
  | {
      readonly mode: 'snapshot';
      readonly snapshotIndex: LogIndex;
      /** Ticks since the last byte was sent, or `null` while the snapshot is still being sent. */
      ticksSinceDelivery: number | null;
    };

export type Role =
  | { readonly kind: 'follower'; leader: NodeId | null }
  | { readonly kind: 'preCandidate'; readonly votesById: Map<NodeId, VoteAnswer> }
  | { readonly kind: 'candidate'; readonly votesById: Map<NodeId, VoteAnswer> }
  /**
   * `termStartIndex` is the index of this leader's no-op. The leader is established once that entry
   * commits.
   */
  | {
      readonly kind: 'leader';
      readonly progressById: Map<NodeId, FollowerProgress>;
      readonly termStartIndex: LogIndex;
    };

export type RaftOptions = {
  readonly id: NodeId;
  /** The boot number, which keeps read request numbers unique across restarts. */
  readonly bootNumber: BootNumber;
  readonly prng: Prng;
  readonly heartbeatTicks: number;
  /** Each election timeout is drawn at random from [this, 2 * this). */
  readonly electionTimeoutTicks: number;
  readonly linkHintTicksMin: number;
  readonly linkHintTicksMax: number;
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  /** The number of applied entries per packed chunk. */
  readonly packedEntries: number;
  readonly inFlightBytesMax: number;
  readonly inFlightMessagesMax: number;
  readonly uncommittedBytesMax: number;
  readonly membersMax: number;
  readonly votersMax: number;
  /** The state recovered from disk. All of it is durable. */
  readonly hardState: HardState;
  /** The log base. A node without a snapshot passes index 0 and an empty membership. */
  readonly snapshot: SnapshotMeta;
  /**
   * A committed entry after the snapshot. The log in memory then starts after it, and the driver
   * applies the entries up to it from the disk.
   */
  readonly replayThrough?: SnapshotMeta | undefined;
  /** Consecutive entries that follow `replayThrough`, or else `snapshot`. */
  readonly entries: readonly Entry[];
  /** The last of `entries` that is known to be committed. Default: none of them. */
  readonly commitIndex?: LogIndex | undefined;
  /** All of `entries` are known to be committed, as in a replica's log. */
  readonly isLogCommitted?: boolean;
  /**
   * The highest position that this node may have acknowledged and then lost, or `null`. Until its
   * log reaches that position again, its votes for candidates with shorter logs, including itself,
   * have `doubt` set (see `VoteAnswer`).
   */
  readonly suspect: Position | null;
};

/** The leader's view of one follower. */
export type ProgressView = {
  readonly id: NodeId;
  readonly mode: ReplicationFlow['mode'];
  readonly matched: LogIndex;
  readonly ticksQuiet: number;
  /** Whether the follower's log is recent enough for promotion. */
  readonly caughtUp: boolean;
};

/** The publicly visible state of the core between loop iterations. */
export type RaftView = {
  readonly role: Role['kind'];
  readonly term: Term;
  readonly leader: NodeId | null;
  readonly commitIndex: LogIndex;
  readonly lastPosition: Position;
  readonly firstIndex: LogIndex;
  readonly membership: Membership;
  readonly membershipAt: Position;
  /** True if the effective membership is uncommitted or joint. */
  readonly isMembershipChanging: boolean;
  /** True if this node is the leader and has committed an entry in its term. */
  readonly isEstablishedLeader: boolean;
  readonly isTransferringLeadership: boolean;
  readonly suspect: Position | null;
  /** Empty unless this node is the leader. */
  readonly followerProgress: readonly ProgressView[];
};
