export type { EventWatcher, PastEvent, PinStep } from '../../core/watch/index.ts';
export type { ClientNode } from './client-node.ts';
export type { NodeCounts } from './counts.ts';
export type { FeedPiece, FeedPosition, LogFeed } from './feed.ts';
export { Node, type NodeHandle } from './node.ts';
export type { OlderCopyPlan } from './older-copy-plan.ts';
export type { LocalCopier, NodeEvents, NodeOptions, NodeParts, Timing } from './options.ts';
export { usualOptions, usualTiming } from './options.ts';
export { Replica, type SourceNews, type Upstream } from './replica.ts';
export { type Lane, runScan, Scheduler, Slice, type Task } from './scheduler.ts';
export { startsInMemory } from './starts.ts';
export type {
  Cancel,
  LeaseWaiter,
  NodeLife,
  NodeStatus,
  PeerStatus,
  ProposalWaiter,
  ViewWaiter,
} from './types.ts';
