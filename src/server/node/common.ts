import type {
  BootNumber,
  ClusterTime,
  Membership,
  MemoryBudget,
  NodeId,
  Term,
} from '../../base/index.ts';
import type { Input, Position, Raft } from '../../core/raft/index.ts';
import type { Command } from '../../core/tree/index.ts';
import type { Clock, Logger, LogStore, PeerLinks } from '../../io/interfaces/index.ts';
import type { Counters } from './counts.ts';
import type { NodeOptions } from './options.ts';
import type { Outbox } from './outbox.ts';
import type { ProposalWaiter, ViewWaiter } from './types.ts';

/** What the components ask of the node that they make up. */
export type Owner = {
  readonly propose: (command: Command, waiter: ProposalWaiter) => void;
  readonly read: (waiter: ViewWaiter) => void;
  /** Hands leadership over. @throws when the other node did not take it. */
  readonly transferLeadership: (to: NodeId) => Promise<void>;
  /** The core is to take this in in the next turn. */
  readonly offer: (input: Input) => void;
  /** There is to be another turn. */
  readonly wake: () => void;
  /** The first entry of a later term than any before was applied. */
  readonly termApplied: (term: Term) => void;
  readonly membershipApplied: (membership: Membership, at: Position) => void;
  /** The state of this node is wrong: nobody may be served any more. */
  readonly diverged: () => void;
  /** Others know later starts of this node than its data folder does. */
  readonly olderCopy: () => void;
  /** The disk failed, or an invariant broke: nothing more may be promised. */
  readonly failed: (error: unknown) => void;
};

/** What every component of a node has at hand. */
export type Common = {
  readonly id: NodeId;
  readonly boot: BootNumber;
  readonly options: NodeOptions;
  readonly memory: MemoryBudget;
  readonly owner: Owner;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly links: PeerLinks;
  readonly log: LogStore;
  readonly core: Raft;
  readonly counters: Counters;
  readonly outbox: Outbox;
  /** Steady time without this node's own stalls. */
  readonly awakeMs: () => number;
  readonly clusterTime: () => ClusterTime;
};
