// Continuous backup and point-in-time restore. The log is stored as increments and the state as
// periodic full copies; `names.ts` describes the layout of the backup store.
//
// `Copier` uploads committed entries. `runMaintenance` merges, verifies and prunes the stored data.
// `restoreCluster` rebuilds a state, and `startNextEpoch` lets a restored cluster replace a lost
// one. `createValueSearch` finds copies of values that a node has lost.
//
// Pruning never removes the latest verified full copy or the one that the retained log starts from
// (invariant B1). Each increment continues the stored log without a gap or an overlap (B2), and only
// one of several clusters with the same epoch can continue it (B3).
export {
  type BackupStore,
  clustersWithData,
  listClusterIds,
  type StoredEpoch,
} from './catalogue.ts';
export {
  checkNoData,
  findCluster,
  findEpoch,
  listClusters,
  type NameCache,
  readExtent,
  requireCluster,
  type StoredCluster,
} from './clusters.ts';
export { Copier } from './copier.ts';
export { restoreClusterWhenStored } from './deferred-revisions.ts';
export { encryptObject, unencryptedObjects } from './encrypt.ts';
export { addNote, claimEpoch, describeSuccessor, readClaims, restoreCommand } from './epochs.ts';
export { type StoredFile, walkRestoredFiles } from './files.ts';
export { type EpochEnds, readEpochEnds } from './history/epoch-ends.ts';
export { type KnownEpochs, type OwnLog, readKnownEpochs } from './history/known-epochs.ts';
export { findOpenNote, noteMeanings, toNote } from './history/notes.ts';
export { type BackupKey, parseBackupKey, parseBackupSecret } from './key.ts';
export { listRecentIncrements } from './log-listing.ts';
export { type MaintenanceNode, type MaintenanceRequest, runMaintenance } from './maintenance.ts';
export { MaintenanceScheduler, noVerification } from './maintenance-scheduler.ts';
export {
  checkReadable,
  checkStore,
  describeLostMarker,
  hasMarker,
  initStore,
} from './marker.ts';
export { continuationName } from './names.ts';
export { hasObjection } from './objections.ts';
export { replayWrites, type WriteListener, type WriteQuery } from './past-writes.ts';
export type { RetentionPolicy } from './pruning/retention.ts';
export {
  createValueSearch,
  searchCancelledError,
  type ValueCandidate,
  type ValueQuery,
  type ValueSearch,
} from './repair/find-values.ts';
export { type RestoredState, restore } from './restore.ts';
export { type RestoreTarget, restoreCluster } from './restore-cluster.ts';
export { Spool } from './scratch/spool.ts';
export type { ScratchValues } from './scratch/values.ts';
export { seal, unseal } from './seal.ts';
export { isStoredEnd, readStoredEnd } from './stored-end.ts';
export {
  type ClaimedEpoch,
  startNextEpoch,
  startNextEpochUnattended,
} from './successor.ts';
export type {
  ConflictRecord,
  CopierReport,
  CopyReport,
  NodeLog,
  VerificationReport,
} from './types.ts';
export { knowsSuccessor, lacksOwnHistory } from './types.ts';
