// The node: connects the Raft core, the tree, the log store and the peer links, and serves writes,
// reads, watches and leases. Start at `Node` for the API and at `Loop` for the order of saving,
// sending and applying. `Replica` is the variant that is not a member. All I/O goes through
// `io/interfaces`, so the simulator runs this code unchanged.
// Invariants: loop iterations never overlap (N1); a write's waiter is called exactly once, after
// the entry is applied or has failed (N2); every queue is bounded (N3); a node on a reverted
// data directory stays out of Raft (N5, N6, N8); a diverged state is frozen until it is replaced
// (C1, C2); a lease never expires early (L1, L2, L5); a restore never reissues a unique key (K2).
export type {
  EventWatcher,
  PastChangesPage,
  PastChangesQuery,
  PastEvent,
  PastEventSearch,
  PinStep,
} from '../../core/watch/index.ts';
export type { ClientNode } from './client-node.ts';
export type { NodeCounts } from './counters.ts';
export { Node, type NodeHandle } from './node.ts';
export type { LocalCopier, NodeDeps, NodeEvents, NodeOptions, Timing } from './options.ts';
export { defaultNodeOptions, defaultTiming, getPeerIdleMs, getTimeoutScale } from './options.ts';
export type { FeedChunk, FeedPosition, LogFeed } from './reads/feed.ts';
export { type Lane, runScan, Scheduler, Slice, type Task } from './reads/scheduler.ts';
export { Replica, type SourceStatus, type Upstream } from './replica.ts';
export { createMemoryStartsStore } from './reverts/boot-history.ts';
export type { RecoveryPlan } from './reverts/state.ts';
export { loadHistory } from './snapshots/history-saver.ts';
export type {
  Cancel,
  LeaseWaiter,
  NodePhase,
  NodeStatus,
  PeerStatus,
  ProposalWaiter,
  ViewWaiter,
  Write,
} from './types.ts';
export type { FindValues, WantedValue } from './values/sources.ts';
export type { NodeQuotas } from './writes/cluster-quotas.ts';
export { findClusterQuotas, historyShareBytes } from './writes/cluster-quotas.ts';
