import {
  type Lineage,
  limits,
  type MemoryBudget,
  type NodeId,
  type ServerProgram,
} from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import type { SavedHistory } from '../../core/watch/index.ts';
import type {
  BootHistoryStore,
  Clock,
  ClockStore,
  HistoryStore,
  Logger,
  LogStore,
  PeerLinks,
  Random,
  RecoveredState,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import type { BackupProgress, PeerFork } from '../../protocol/index.ts';
import type { AsideState, Values } from '../values/index.ts';
import type { FindValues } from './values/sources.ts';

/** The component on this node that uploads to the backup store. */
export type LocalCopier = {
  /** Passes on the backup progress that another member reported. */
  readonly onPeerProgress: (progress: BackupProgress) => void;
  /** Passes on that another member has recorded a fork of this epoch. */
  readonly onPeerFork: (fork: PeerFork) => void;
  /** Requests a backup upload now instead of at the next interval. */
  readonly requestUpload: () => void;
};

/** The timing of a node. All members of a cluster must use the same values. */
export type Timing = {
  /** The length of one Raft tick, in milliseconds. */
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  /** Each election timeout is chosen at random from [this, 2 * this). */
  readonly electionTimeoutTicks: number;
  /** Leases of at least this length get a deadline in the log. Default: `limits.longLeaseMsMin`. */
  readonly longLeaseMsMin?: number;
};

export const defaultTiming: Timing = {
  tickMs: limits.tickMs,
  heartbeatTicks: limits.heartbeatTicks,
  electionTimeoutTicks: limits.electionTimeoutTicks,
};

/** Returns the factor by which a long election timeout stretches the other timeouts of a node. */
export const getTimeoutScale = ({ electionTimeoutTicks, tickMs }: Timing = defaultTiming): number =>
  Math.ceil((electionTimeoutTicks * tickMs) / 1000);

/** Returns the interval of a link's pings. A lost link starts an election early, so a silent one must outlast the election timeout. */
export const getPeerIdleMs = ({ electionTimeoutTicks, tickMs }: Timing = defaultTiming): number =>
  Math.max(limits.peerIdleMs, (electionTimeoutTicks * tickMs) / 2);

export type NodeOptions = {
  readonly id: NodeId;
  /** The cluster's name. A node joins only a cluster with this name. */
  readonly clusterName: string;
  /** Selects the advice in messages. Default: `doozerd`. */
  readonly program?: ServerProgram | undefined;
  /** How many past revisions stay readable. */
  readonly historyRevisions: number;
  /** How long past revisions stay readable. Unlimited if omitted. */
  readonly historySeconds?: number;
  /** How long an event is retained after its revision is no longer readable. */
  readonly eventSeconds: number;
  /** The node writes a snapshot when the log has grown by this many bytes since the last one. */
  readonly snapshotEveryBytes: number;
  /** How many log bytes before a snapshot's position are retained for lagging followers. */
  readonly catchUpLogBytes: number;
  /** Sends followers the log from disk whatever it costs. For the simulator, whose trees are tiny. */
  readonly prefersLogToSnapshot?: boolean;
  /** Waits this long after every step of an entry. For the simulator, whose entries are tiny. */
  readonly applyStepDelayMs?: number;
  /** How many applied entries share one buffer. Default: `limits.packedEntries`. */
  readonly packedEntries?: number;
  readonly requestTimeoutMs: number;
  /** Default: `unlimitedBudget`. */
  readonly memory?: MemoryBudget;
  /** The length of the node's seed list. A new or restored cluster waits for a majority of it. */
  readonly seedCount?: number;
  /** True if the node was started with addresses of other nodes. */
  readonly wasStartedWithPeers?: boolean;
  /**
   * True if the log receives only committed entries. The node then applies all of them at startup,
   * without waiting for a leader.
   */
  readonly isLogCommitted?: boolean;
  /** Whether a replica had caught up with its cluster before this start. A member's log shows that. */
  readonly hasCaughtUpBefore?: boolean;
  /** Overrides the default timing, for slow links or simulated time. */
  readonly timing?: Timing;
};

/** Defaults for the options that rarely differ between nodes. */
export const defaultNodeOptions = {
  eventSeconds: limits.historyEventSeconds,
  snapshotEveryBytes: limits.snapshotEveryBytes,
  catchUpLogBytes: limits.catchUpLogBytes,
  requestTimeoutMs: limits.requestTimeoutMs,
} as const;

/** The node's dependencies, real or simulated. */
export type NodeDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly log: LogStore;
  readonly snapshotStore: SnapshotStore;
  /** If omitted, all values stay in memory. */
  readonly values?: Values;
  /** Stores the boot history. If omitted, the node treats this start as its first and only one. */
  readonly bootHistoryStore?: BootHistoryStore;
  readonly links: PeerLinks;
  /**
   * Returns wall-clock time in ms since the Unix epoch. It is reported, and measures how long the node
   * was stopped. No other decision depends on it.
   */
  readonly wallMs?: () => number;
  /** If omitted, the node cannot measure how long it was stopped. */
  readonly clockStore?: ClockStore | undefined;
  /** See `Host.countCollections`. */
  readonly countCollections?: (() => number) | undefined;
  /** Omitted if this node was started without a backup. */
  readonly backupCopier?: LocalCopier;
  /** Searches the log and the data in `aside/`. Omitted on a node without a disk. */
  readonly findOnDisk?: FindValues | undefined;
  /** Omitted on a node without a disk. */
  readonly readAsideState?: (() => Promise<AsideState | null>) | undefined;
  /** Omitted if this node was started without a backup. */
  readonly findInBackup?: FindValues | undefined;
  /** Only on a replica. */
  readonly findInSource?: FindValues;
  readonly recovered: RecoveredState;
  /** The state in `recovered.snapshot`, or the empty tree at index 0. */
  readonly recoveredState: TreeState;
  /** The history before `recoveredState`. */
  readonly savedHistory?: SavedHistory | undefined;
  /** If omitted, the history is not saved. */
  readonly historyStore?: HistoryStore | undefined;
  readonly events: NodeEvents;
};

/** Callbacks to the node's owner. They run between loop iterations and must not throw. */
export type NodeEvents = {
  /**
   * The disk failed or an invariant was violated. The node acknowledges nothing more, and the
   * process must exit.
   */
  readonly onFatalError: (error: unknown) => void;
  /** A peer reports that this node was removed. The owner must confirm that with another node. */
  readonly onRemovalNotice: (by: NodeId, membershipAt: Position) => void;
  /**
   * The data directory is reverted: peers know of later starts of this node than it
   * records. The node has stopped participating. Called once.
   */
  readonly onRevertedDataDirectory: () => void;
  /**
   * Called when the cluster's id and epoch (its lineage) are first known, and whenever they or the
   * behaviour version change.
   */
  readonly onLineageChange: (lineage: Lineage) => void;
};

/** Returns false if events only let a watch move to another node, and expire too soon for an undo. */
export const areEventsForUndo = (eventSeconds: number): boolean =>
  eventSeconds > limits.historyEventSeconds;
