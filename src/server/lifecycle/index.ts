// The lifecycle of a node: it opens the data directory, then bootstraps, joins, rejoins or restores
// a cluster, and finally shuts down. All I/O goes through an `Environment`, so the daemon and the
// simulator run the same code.
//
// Start at `NodeInstance.start` for a member and `ReplicaInstance` for a replica. `startEpoch`
// recovers from permanent loss of quorum.
//
// A cluster is bootstrapped only on an empty log (invariant E1), and an epoch starts with exactly
// one voter (E3). A node that was removed or lost acknowledged data rejoins under a new id.

export type { Announcement } from './announcer.ts';
export { Announcer } from './announcer.ts';
export type { Candidate, Claim } from './claim.ts';
export { claimBootstrap } from './claim.ts';
export {
  type EpochPlan,
  type KnownEpochs,
  nextEpoch,
  startEpoch,
  successorState,
} from './epoch.ts';
export { NodeInstance } from './node-instance.ts';
export { generateNodeId } from './removal.ts';
export { ReplicaInstance } from './replica-instance.ts';
export { restoreDataDirectory } from './restore-directory.ts';
export type {
  Environment,
  InstanceBackup,
  InstanceDeps,
  InstanceEnd,
  InstanceOptions,
  LinkIdentity,
  Listener,
  NodeClientOptions,
} from './types.ts';
export { configuredAddresses } from './types.ts';
