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
export { claimFounding } from './claim.ts';
export { beginEpoch, type EpochPlan, type KnownEpochs, nextEpoch } from './epoch.ts';
export { Life } from './life.ts';
export { freshNodeId } from './removal.ts';
export { ReplicaLife } from './replica.ts';
export { restoreFolder } from './restored.ts';
export type {
  ClientWanted,
  Entrance,
  LifeBackup,
  LifeEnd,
  LifeOptions,
  LifeParts,
  LifeWorld,
  LinksOf,
} from './types.ts';
export { hintsOf } from './types.ts';
