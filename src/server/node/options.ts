import { type Lineage, limits, type MemoryBudget, type NodeId } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import type {
  Clock,
  Logger,
  LogStore,
  PeerLinks,
  Random,
  Recovered,
  SnapshotStore,
  StartsStore,
} from '../../io/interfaces/index.ts';
import type { BackupProgress } from '../../protocol/index.ts';

/** The copier that runs beside this node. */
export type LocalCopier = {
  /** Passes on what the copier of another member reported. */
  readonly peerReported: (progress: BackupProgress) => void;
  /** Requests an upload now instead of at the next interval. */
  readonly expedite: () => void;
};

/** How a node keeps time. All members of a cluster keep it alike. */
export type Timing = {
  /** One tick of the core; milliseconds. */
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  /** An election timeout is drawn anew each time from [this, 2 * this). */
  readonly electionTimeoutTicks: number;
  /** Leases of at least this length get a deadline in the log. Default: `limits.longLeaseMsMin`. */
  readonly longLeaseMsMin?: number;
};

export const usualTiming: Timing = {
  tickMs: limits.tickMs,
  heartbeatTicks: limits.heartbeatTicks,
  electionTimeoutTicks: limits.electionTimeoutTicks,
};

export type NodeOptions = {
  readonly id: NodeId;
  /** The name operators call the cluster by; a node attaches only to a cluster of this name. */
  readonly clusterName: string;
  /** How many past revisions stay readable. */
  readonly historyRevisions: number;
  /** And for how long. Absent: however old they are. */
  readonly historySeconds?: number;
  /** How long an event is known after its revision has ceased to be readable. */
  readonly eventSeconds: number;
  /** Log bytes since the last snapshot that make a node write the next one. */
  readonly snapshotEveryBytes: number;
  /** Log bytes kept behind a snapshot, for followers that lag. */
  readonly logKeptBytes: number;
  /** Applied entries that share one buffer; absent: the usual. */
  readonly packedEntries?: number;
  readonly requestTimeoutMs: number;
  /** Default: `unlimitedBudget`. */
  readonly memory?: MemoryBudget;
  /** It was given addresses of other nodes. */
  readonly isToldOfOthers?: boolean;
  /** The log receives only committed entries, so the node applies all of it at start, without a leader. */
  readonly isLogCommitted?: boolean;
  /** Other than the usual, where links are slow, or time is made up. */
  readonly timing?: Timing;
};

/** What is the same in every node, unless somebody says otherwise. */
export const usualOptions = {
  eventSeconds: limits.historyEventSeconds,
  snapshotEveryBytes: limits.snapshotEveryBytes,
  logKeptBytes: limits.logKeptBytes,
  requestTimeoutMs: limits.requestTimeoutMs,
} as const;

/** What a node needs of the world, real or made up. */
export type NodeParts = {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
  /** Absent: this start is the node's first and only one. */
  readonly starts?: StartsStore;
  readonly links: PeerLinks;
  /** What the machine's clock shows, since 1970; only told to others, nothing is decided by it. */
  readonly wallMs?: () => number;
  /** Absent: this node was started without a backup. */
  readonly copier?: LocalCopier;
  readonly recovered: Recovered;
  /** What `recovered.snapshot` stands for; the empty tree at index 0. */
  readonly state: TreeState;
  readonly events: NodeEvents;
};

/** What the owner of a node is notified of. Called between turns; may not throw. */
export type NodeEvents = {
  /** The disk failed or an invariant broke: nothing more is promised; the process must end. */
  readonly fatal: (error: unknown) => void;
  /** Somebody says this node was removed. To be confirmed through another node. */
  readonly toldRemoved: (by: NodeId, membershipAt: Position) => void;
  /** Others know later starts of this node than its data folder does. It takes no part any more; told once. */
  readonly olderCopy: () => void;
  /** The tree says which cluster this is; once, or again when that or its behaviour version changes. */
  readonly lineageKnown: (lineage: Lineage) => void;
};
