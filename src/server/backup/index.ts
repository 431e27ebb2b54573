// Continuous backup and point-in-time restore. The log is stored as increments and the state as
// periodic full copies; `names.ts` describes the layout of the backup store.
//
// `Copier` uploads committed entries. `runMaintenance` merges, verifies and prunes the stored data.
// `restoreCluster` rebuilds a state, and `startNextEpoch` lets a restored cluster replace a lost
// one.
//
// Pruning never removes the latest verified full copy or the one that the retained log starts from
// (invariant B1). Each increment continues the stored log without a gap or an overlap (B2).
export { clustersIn, clustersWithData, logsOf, type StoredEpoch, type Vault } from './catalogue.ts';
export {
  checkNoData,
  type Extent,
  epochName,
  epochWith,
  extentOf,
  findCluster,
  type NameCache,
  restoreCluster,
  type StoredCluster,
  storedClusters,
} from './clusters.ts';
export { Copier } from './copier.ts';
export { encryptObject, unencryptedObjects } from './encrypt.ts';
export { claimEpoch, replacedBy, restoreCommand } from './epochs.ts';
export { filesIn, type StoredFile } from './files.ts';
export { type BackupKey, keyOf } from './key.ts';
export { keysGiven } from './keys-given.ts';
export {
  checkReadable,
  checkStore,
  hasMarker,
  initStore,
  lostMarkerText,
  type Marker,
} from './marker.ts';
export { type Restored, restore, textOfMs, type Wanted } from './restore.ts';
export type { KeepRule } from './retention.ts';
export { seal, unseal } from './seal.ts';
export { isNewest, storedEnd } from './stored-end.ts';
export { beginNextEpoch, heightOf, type Succession } from './successor.ts';
export { type Turn, takeTurn } from './turn.ts';
export type { CopierReport, CopyReport, NodeLog, ProofReport } from './types.ts';
export { knowsSuccessor } from './types.ts';
export { noProof, Upkeep } from './upkeep.ts';
