// The replicated state machine: files, directories, leases, sessions, key spaces and the etcd index.
//
// Start at `apply`, which turns an immutable `TreeState` and a committed `Change` into the next
// state, a reply and events. Reads use the `scan*` generators, and snapshots use `encodeSnapshot`
// and `createSnapshotDecoder`. The module is deterministic and does no I/O. It maintains invariants
// T1 to T5, T7, T8, T11, S1, S2, K1 and K5; see the simulator's `checkTree`.
//
// The `detail` and `errorFileText` of every refusal, and all text written to files, are frozen.
// They are part of the state digest, so rewording them would make nodes of different releases
// diverge.
export { type ApplyResult, apply, beginApply } from './apply.ts';
export {
  changesEtcdAuth,
  enablesEtcdAuth,
  getEtcdAuth,
  isEtcdAuthEnabled,
  userDenied,
} from './auth/authorize.ts';
export { formatAuthChange, formatEtcdPermission } from './auth/describe.ts';
export { encodeEtcdRole, encodeEtcdUser, parseEtcdAuth, userFile } from './auth/files.ts';
export {
  isStorableAuthName,
  isUserAuthorName,
  parseUserAuthorName,
  toUserAuthorName,
} from './auth/names.ts';
export type {
  AuthChange,
  EtcdAuth,
  EtcdPermission,
  EtcdRole,
  EtcdUser,
  ImportedAuth,
} from './auth/types.ts';
export { addsAuthData, permissionTypes, rootName } from './auth/types.ts';
export { findUserAccess, type UserAccess } from './auth/user-access.ts';
export { AuthorReader, AuthorWriter, internAuthor, noAuthorship, operatorName } from './authors.ts';
export { needsExpiringFiles } from './commands/expiry.ts';
export { checkKeysRequest } from './commands/take-keys.ts';
export { awaitsSoleWriteVersion } from './commands/transaction.ts';
export { CursorCache } from './cursors.ts';
export {
  getEpochStart,
  isFromEarlierEpoch,
  keysInNextEpoch,
  withoutSessions,
} from './earlier-epoch.ts';
export { EtcdBulkImport } from './etcd/bulk-import.ts';
export { scanEtcdHash } from './etcd/hash.ts';
export type { EtcdChange, EtcdKeys } from './etcd/history.ts';
export { searchStepCost } from './etcd/history.ts';
export { importedRevisionMax } from './etcd/import.ts';
export { EtcdKeyValue } from './etcd/key-value.ts';
export {
  createEtcdRequestLimits,
  type EtcdRequestLimits,
  getEtcdRequestLimits,
} from './etcd/limits.ts';
export { hasEtcdImport, isEtcdLoading, isEtcdMirror } from './etcd/mirror-state.ts';
export { scanEtcdDecision } from './etcd/plan.ts';
export {
  checkEtcdRevision,
  countRetainedEtcdKeys,
  findRanks as findEtcdRanks,
  isEtcdKeySpan,
  readEtcdKey,
  scanEtcdKeysAt,
  scanEtcdRange,
} from './etcd/ranges.ts';
export type { EtcdRangeResult, EtcdResult, EtcdTxnResult } from './etcd/result-types.ts';
export { scanEtcdResults } from './etcd/results.ts';
export { checkEtcdTxn, emptyEtcdOperation, isReadOnlyEtcdTxn } from './etcd/shape.ts';
export { scanSort } from './etcd/sort.ts';
export type { EtcdState } from './etcd/state.ts';
export { findEtcdLease, jumpEtcdRevision } from './etcd/state.ts';
export { importedLeaseOwner } from './etcd/txn.ts';
export type {
  EtcdAction,
  EtcdCompare,
  EtcdDecision,
  EtcdDeleteRange,
  EtcdImportedKey,
  EtcdKeyRange,
  EtcdOperation,
  EtcdOutcome,
  EtcdPut,
  EtcdRange,
  EtcdReason,
  EtcdTxn,
} from './etcd/types.ts';
export { etcdLimitReasons, isMirrorAction } from './etcd/types.ts';
export type { ValueBatch, ValueScan } from './etcd/value-scans.ts';
export {
  type EtcdFile,
  type EtcdVersion,
  hasUnknownValue,
  isEtcdFile,
  unknownEtcdValue,
} from './etcd/version.ts';
export {
  extractKeySpaces,
  type KeySpace,
  type KeySpaceState,
  listKeySpacesOnHold,
  parseKeySpace,
  peekNextKey,
  remainingKeys,
} from './keys.ts';
export { describeLaterVersion, LaterReleaseError } from './later-release.ts';
export type { Lease, Session } from './lease.ts';
export { isSingleFileLease, leaseKey, mayUseLease } from './lease.ts';
export type { LeasePool } from './lease-counts.ts';
export { countTowardsLimit, leasePoolFor } from './lease-counts.ts';
export { findRaiseObstacle, isBelowServedVersion } from './old-data.ts';
export { findLiveFile, getExpiryTime, isDue } from './overdue.ts';
export {
  findExceededDirectory,
  hiddenQuotaRefusal,
  isDirectoryQuotaRefusal,
} from './quotas/apply.ts';
export {
  type DirectoryQuota,
  type QuotaLimits,
  quotaFileUsage,
} from './quotas/directory-quotas.ts';
export { checkQuotaDirectory, formatQuotaLimits, toQuotaFile } from './quotas/files.ts';
export { type FileChange, findMovedQueue, type QueueUsage } from './quotas/queues.ts';
export { type FileShape, isInReserve, isMove, reserveRules } from './quotas/reserve.ts';
export type { ChildAt, ListingSource, Scan } from './scans.ts';
export {
  listMatches,
  listNames,
  scanBuildIndexes,
  scanChild,
  scanEach,
  scanIsDirectory,
  scanItem,
  scanLiveStat,
  scanPage,
  scanStat,
} from './scans.ts';
export { listSlots } from './slots.ts';
export { ByteReader, ByteWriter } from './snapshot/bytes.ts';
export type { SnapshotDecoder } from './snapshot/decoder.ts';
export { createSnapshotDecoder } from './snapshot/decoder.ts';
export { computeBytesDigest } from './snapshot/digest.ts';
export { encodeSnapshot, formatStateDigest, snapshotFormatFor } from './snapshot/encoder.ts';
export type { DecoderValues, ValuePlacer, ValueReference } from './snapshot/references.ts';
export {
  localSnapshotFormat,
  readReference,
  recordLength,
  referenceBytes,
  referenceLength,
} from './snapshot/references.ts';
export { decodeReply, encodeReply } from './snapshot/replies.ts';
export { SnapshotValueScanner } from './snapshot/value-scanner.ts';
export type {
  TreeState,
  UnfilteredView,
  View,
  VisibleDirectories,
  VisibleFiles,
  VisibleLease,
} from './state.ts';
export { defaultTreeLimits, emptyTree } from './state.ts';
export { runSteps, type Steps } from './steps.ts';
export { Directories } from './storage/directories.ts';
export { FileMap } from './storage/file-map.ts';
export { isLargeValue, isResidentPath, largePartBytes } from './storage/large-values.ts';
export type { PathMap } from './storage/path-map.ts';
export { SlabAllocator } from './storage/slabs.ts';
export type { CompactEvent, ValueLocation, ValueSource } from './storage/stored.ts';
export {
  bodyLength,
  compactEvent,
  eventBodyBytes,
  eventFiles,
  expandEvent,
  inlineBodyBytesMax,
  isLoaded,
  readBodies,
  StoredEvent,
  StoredFile,
  WrittenFile,
  wasLeased,
} from './storage/stored.ts';
export { measureFile, scanUsage, type UsagePage } from './subtree-usage.ts';
export type {
  Author,
  Authorship,
  Change,
  Command,
  CommandEnvelope,
  Compare,
  Event,
  File,
  GuardRevision,
  InSession,
  Operation,
  OperationResult,
  Origin,
  Relation,
  Reply,
  TreeLimits,
  Write,
} from './types.ts';
export {
  authorsVersion,
  changePurposesVersion,
  changeTagsVersion,
  compactKeysVersion,
  deadlinesVersion,
  deleteTreeVersion,
  directoryQuotasVersion,
  diskValuesVersion,
  enqueueVersion,
  etcdMirrorVersion,
  etcdUsersVersion,
  etcdVersion,
  expiringCountVersion,
  expiringFilesVersion,
  isExpiringCount,
  largeEtcdRequestsVersion,
  laterLimits,
  leaseReserveVersion,
  newestVersion,
  oldestServedVersion,
  previousReleaseVersion,
  realTtlVersion,
  sessionsVersion,
} from './types.ts';
export {
  commandGrowth,
  etcdGrowthBound,
  etcdKeyUsage,
  leaseUsage,
  memoryUsage,
  overheadBytes,
  replyGrowth,
  residentUsage,
  stateUsage,
  treeUsage,
} from './usage.ts';
export { differsByDigest, takeValues, type ValueWalk, walkValuesRead } from './values.ts';
export type { FileMatch, Stat } from './views.ts';
export { children, fileAt, isDirectory, stat, walk } from './views.ts';
