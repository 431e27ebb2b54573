// The lifecycle of a node: it opens the data directory, then bootstraps, joins, rejoins or restores
// a cluster, and finally shuts down. All I/O goes through an `Environment`, so the daemon and the
// simulator run the same code.
//
// Start at `startNodeInstance` for a member and `ReplicaInstance` for a replica. `startEpoch`
// recovers from permanent loss of quorum. Both kinds of instance end through an `InstanceShell`.
//
//   bootstrap/   finds out whether the cluster exists, and creates it if it does not
//   join/        attaches to a cluster, rejoins after a removal, and updates the node's address
//   restore/     starts a new epoch from a backup or from one surviving data directory
//   replica/     follows a cluster without being a member
//
// A member starts in three steps (startup.ts):
// 1. `openStore` recovers the data directory. After a removal or a loss of data, it sets the old
//    files aside and continues with an empty log, a new id and a rejoin note.
// 2. `planStart` chooses one of these from the store and the options:
//      restart                  resume
//      no other node is known   bootstrapAlone, which restores the backup if there is one
//      in-memory cluster        bootstrapWithFounders
//      removal or data loss     rejoin
//      --join                   attach
//      --seed, --boot-uri       discoverBySeeds, discoverByBootCluster
// 3. A `NodeInstance` is built. The first three plans have a log by now and use `startFromLog`. The
//    others use `startEmpty`, in which the `Joiner` attaches the node. If discovery finds no cluster,
//    one node closes its empty instance, bootstraps or restores, and continues with `startFromLog`.
//
// first-state.ts lists the steps that restores, new epochs and the import of an etcd snapshot share.
//
// The leader's side of a join is in api/rpc/common/cluster-changes.ts, which adds the node as a
// learner. The autopilot's `MembershipController` promotes it to a voter.
//
// A cluster is bootstrapped only on an empty log (invariant E1), and an epoch starts with exactly
// one voter (E3). A node that was removed or lost acknowledged data rejoins under a new id.
// After a removal through the etcd API, it exits instead.

export { getPeerIdleMs, getTimeoutScale } from '../node/index.ts';
export type { Announcement } from './bootstrap/announcer.ts';
export { Announcer } from './bootstrap/announcer.ts';
export type { BootstrapCandidate, BootstrapClaim } from './bootstrap/claim.ts';
export { claimBootstrap } from './bootstrap/claim.ts';
export { checkEtcdSource } from './bootstrap/etcd-bootstrap.ts';
export { generateLineageId } from './first-state.ts';
export { generateNodeId } from './join/removal.ts';
export { NodeInstance } from './node-instance.ts';
export { doozerEtcdProfile } from './profile.ts';
export { ReplicaInstance } from './replica/instance.ts';
export {
  type EpochPlan,
  startEpoch,
} from './restore/epoch.ts';
export { nextEpoch, successorState } from './restore/next-epoch.ts';
export { restoreDataDirectory } from './restore/restore-directory.ts';
export { startNodeInstance } from './startup.ts';
export type {
  Environment,
  HostNetwork,
  InitialEtcdData,
  InstanceBackup,
  InstanceDeps,
  InstanceEnd,
  InstanceOptions,
  LinkIdentity,
  Listener,
  LoadProgress,
  NodeClientOptions,
} from './types.ts';
export { configuredAddresses, loadingReason } from './types.ts';
export { WaitLogger } from './wait-logger.ts';
