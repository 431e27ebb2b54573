import type {
  BootNumber,
  ChangeLabel,
  ClusterError,
  Lineage,
  LogIndex,
  Membership,
  NodeId,
  Revision,
} from '../../base/index.ts';
import type { Position, RaftView } from '../../core/raft/index.ts';
import type { Author, Command, InSession, Reply, View } from '../../core/tree/index.ts';
import type { DiskSpace } from '../../io/interfaces/index.ts';
import type { DigestComparison } from './integrity/digest-comparison.ts';

/** Callbacks for the outcome of a command. Exactly one of them is called, once (N2). */
export type ProposalWaiter = {
  /** Receives the tree's reply once the command is committed and applied on this node. */
  readonly onApplied: (reply: Reply) => void;
  /** The error's `effect` says whether the command may still take effect. */
  readonly onFailed: (error: ClusterError) => void;
  /** Once this returns true, a command that no leader has received fails instead of being sent. */
  readonly isOverdue?: (() => boolean) | undefined;
};

/** A command on its way into the log. */
export type Write = {
  readonly command: Command;
  readonly waiter: ProposalWaiter;
  readonly inSession?: InSession | undefined;
  /** The requesting client. The cluster's own commands have none. */
  readonly author?: Author | undefined;
  readonly changeTag?: ChangeLabel | undefined;
};

/** Callbacks for a read. Exactly one of them is called, once. */
export type ViewWaiter = {
  readonly onReady: (view: View) => void;
  readonly onFailed: (error: ClusterError) => void;
};

/** Callbacks for a keep-alive or a lease query. Exactly one of them is called, once. */
export type LeaseWaiter = {
  /**
   * Receives the remaining time of each requested lease, in order, in cluster time from when this
   * node received the request. 0 means that the lease does not exist or is being expired.
   */
  readonly onRemainingMs: (leftMs: readonly number[]) => void;
  /** The caller must not assume that any lease was renewed. */
  readonly onFailed: (error: ClusterError) => void;
  /**
   * True to wait for an election until the request times out. By default a node without a leader
   * fails early, so that the client tries another node. An etcd client that requires a leader would
   * give up its locks on that error.
   */
  readonly waitsForLeader?: boolean;
};

/** Cancels a wait. Can be called at any time, and more than once. */
export type Cancel = () => void;

/** The lifecycle phase of a node, which is independent of its Raft role. */
export type NodePhase = 'joining' | 'ready' | 'draining' | 'stopped';

export type PeerStatus = {
  readonly id: NodeId;
  readonly address: string;
  /**
   * The time since the peer's last message, or since it became a member if it has sent none.
   * Excludes this node's own stalls. `null` if unknown.
   */
  readonly silentMs: number | null;
  /**
   * How long the peer has been missing a committed entry. `null` unless this node is the leader.
   */
  readonly behindMs: number | null;
  /** The voters to which the peer has no link. Only the leader receives these reports. */
  readonly unlinkedVoters: readonly NodeId[];
  /**
   * A human-readable reason why the peer is not connected. `null` if it is connected or the reason
   * is unknown.
   */
  readonly trouble: string | null;
  /** True for `limits.memberRestartMs` after the peer has announced a clean stop. */
  readonly isRestarting: boolean;
  readonly isLinked: boolean;
};

export type NodeStatus = {
  readonly id: NodeId;
  readonly boot: BootNumber;
  readonly phase: NodePhase;
  readonly clusterName: string;
  /**
   * The cluster's id and epoch, or `null` until the first entries or a snapshot have been applied.
   */
  readonly lineage: Lineage | null;
  readonly raft: RaftView;
  readonly appliedIndex: LogIndex;
  /** The highest commit index that this node knows of. It may not have that entry yet. */
  readonly highestKnownCommit: LogIndex;
  /**
   * How long entries have waited to be committed (near 0 in a healthy cluster), and the time since
   * the last commit. `null` unless this node is the leader.
   */
  readonly commitLag: { readonly waitingMs: number; readonly sinceCommitMs: number } | null;
  /** The last membership that was applied here, joint or final, and its log position. */
  readonly membership: Membership;
  readonly membershipAt: Position;
  readonly revision: Revision;
  /** The latest revision, ignoring writes in which a node only publishes its applied index. */
  readonly workRevision: Revision;
  /** Every other member. */
  readonly peers: readonly PeerStatus[];
  /**
   * How long this node has been leader, excluding its own stalls. `null` if it is not the leader.
   */
  readonly leadingForMs: number | null;
  /** The time since this node last applied a change of voters. */
  readonly sinceVoterChangeMs: number;
  readonly digestComparison: DigestComparison;
  /** True if the disk is full. The node then rejects writes that add data while it is leader. */
  readonly isDiskFull: boolean;
  /** The result of the latest check of the disk. */
  readonly diskSpace?: DiskSpace;
  /** True if the node cannot catch up until its disk has space for a snapshot. */
  readonly lacksSnapshotSpace?: boolean;
  /** How long the current log write has taken, or 0 if there is none. */
  readonly diskWaitMs: number;
  /** True if another cluster was restored from this one's backup, and has replaced it. */
  readonly isSuperseded: boolean;
  /** `null` if no quota applies. */
  readonly memory: QuotaStatus | null;
  /** `null` if no disk quota applies. A replica reports that of the cluster. */
  readonly disk: QuotaStatus | null;
  /** When the oldest etcd revision was written. `null` unless the history is at a limit. */
  readonly etcdHistoryCutoffMs: number | null;
  /** The size and, if it is limited, the number of the changes that the history retains for an undo. */
  readonly historyCapacity: { readonly bytes: number; readonly changes: number | null };
  /**
   * The key space that is running out of unique keys of the `short` form because the backup has
   * stalled, or `null` if there is none.
   */
  readonly keysAtRisk: KeysAtRisk | null;
  /** True while keys are refused because this node or a member has reported a conflict with the backup. */
  readonly hasKeyConflict: boolean;
  /** True if this node has a backup store, or another member has recently reported one. */
  readonly hasBackup: boolean;
  /** True if the node rejected the latest snapshot because it does not fit into memory. */
  readonly isSnapshotTooLarge: boolean;
  readonly valueDamage: ValueDamage;
  /** True if the node rejects large writes until its running snapshot is finished. */
  readonly isLogFull: boolean;
  /** How many more seeds must become voters before a new or restored cluster accepts writes. */
  readonly missingVoterCount: number;
  /**
   * The members that have yet to confirm that this node's data directory is current. `null` once
   * the node participates.
   */
  readonly awaitedConfirmers: readonly NodeId[] | null;
  /**
   * True if the data directory is reverted: peers know of later starts of this node than it
   * records. The node does not participate until it has a new id.
   */
  readonly isDataDirectoryReverted: boolean;
  /** `null` if this node is a member or is joining as one. */
  readonly replica: ReplicaStatus | null;
};

/** The state of the repair of this node's values. */
export type ValueDamage = {
  /** True until every damaged value is durably repaired, or is known to have no copy. */
  readonly isRepairing: boolean;
  /** True while work is in progress that may change the other fields without an operator's help. */
  readonly isBusy: boolean;
  /** The number of values of which no copy was found, and a few of their paths or keys. */
  readonly lostCount: number;
  readonly lostNames: readonly string[];
  /** The reasons why the repair is not finished, such as a member that has not responded. */
  readonly pending: readonly string[];
  /** True if the next entry cannot be applied without a lost value. */
  readonly blocksLog: boolean;
};

export type KeysAtRisk = { readonly space: string; readonly isExhausted: boolean };

export type QuotaStatus = {
  /** The estimated size of the data that counts towards this quota. */
  readonly usedBytes: number;
  /** The smallest quota of all members; on a replica, the size at which it stops reading the log. */
  readonly quotaBytes: number;
  /** The node that has the quota in `quotaBytes`. */
  readonly limitedBy: NodeId;
};

/** The status of a replica, which is not a member and reads the log feed like any client. */
export type ReplicaStatus = {
  /** The host:port of the node that the replica reads from, or `null` if it is not connected. */
  readonly sourceAddress: string | null;
  /** The replicas that relay the log, starting with the source. Empty if the source is a member. */
  readonly relayChain: readonly NodeId[];
  /** The quota that applies to the writes that the replica forwards, or `null` if there is none. */
  readonly clusterMemory: QuotaStatus | null;
};
