import type {
  BootNumber,
  ClusterTime,
  Membership,
  MemoryBudget,
  NodeId,
  Term,
} from '../../base/index.ts';
import type { Input, Position, Raft } from '../../core/raft/index.ts';
import type { Clock, Logger, LogStore, PeerLinks } from '../../io/interfaces/index.ts';
import type { Counters } from './counters.ts';
import type { NodeOptions } from './options.ts';
import type { Outbox } from './peers/outbox.ts';
import type { ViewWaiter, Write } from './types.ts';

/** The callbacks through which components reach the node that owns them. */
export type ComponentOwner = {
  readonly propose: (write: Write) => void;
  /** Continues a proposal that has waited for its values. */
  readonly proposeLoaded: (write: Write) => void;
  readonly read: (waiter: ViewWaiter) => void;
  /**
   * Transfers leadership to `to`.
   * @throws if the target did not take over.
   */
  readonly transferLeadership: (to: NodeId) => Promise<void>;
  /** Queues an input for the Raft core's next loop iteration. */
  readonly queueRaftInput: (input: Input) => void;
  /** Requests another loop iteration. */
  readonly wakeLoop: () => void;
  /** Requests an iteration at every tick, for work that waits only for time to pass. */
  readonly tickSingly: () => void;
  /** Called when the first entry of a new term has been applied. */
  readonly onTermApplied: (term: Term) => void;
  readonly onMembershipApplied: (membership: Membership, at: Position) => void;
  /**
   * Called when this node's tree differs from the majority's. The node must stop serving clients.
   */
  readonly onDiverged: () => void;
  /**
   * Called when the data directory turns out to be reverted: peers know of later starts of
   * this node than it records.
   */
  readonly onRevertedDataDirectory: () => void;
  /**
   * Called when the disk fails or an invariant is violated. The node must not acknowledge anything
   * afterwards.
   */
  readonly onFatalError: (error: unknown) => void;
};

/** The dependencies that every component of a node shares. */
export type CommonDeps = {
  readonly id: NodeId;
  readonly boot: BootNumber;
  readonly options: NodeOptions;
  readonly memory: MemoryBudget;
  readonly owner: ComponentOwner;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly links: PeerLinks;
  readonly log: LogStore;
  readonly raft: Raft;
  readonly counters: Counters;
  readonly outbox: Outbox;
  /** Returns monotonic time, excluding this node's own stalls. */
  readonly awakeMs: () => number;
  readonly clusterTime: () => ClusterTime;
  /** Returns a new id for a request that the Raft core answers with a receipt. */
  readonly createRequestId: () => number;
};
