// The write-ahead log: stores Raft entries, the term and vote, and snapshots in the data directory.
// Start at `openWal`. `checkDataDir` inspects a directory without modifying it, and
// `createMemoryLog` serves nodes without a disk.
// `save` resolves only after the sync, so callers may then acknowledge. After a crash the log has
// no gaps and contains everything that was synced (D1), and a truncated tail never returns (D2). If
// durable data is lost, recovery repairs it, refuses to start, or marks the node as suspect,
// meaning that it may have lost entries that it acknowledged (D4).

export { dataDirNames, securityMarks } from './format/layout.ts';
export type { Identity } from './identity.ts';
export { markRestore, readIdentity, readRestoreCommand } from './identity.ts';
export type { IntentFile } from './intent.ts';
export type { ContinuedData } from './leftovers.ts';
export { findInLog } from './logged-values.ts';
export type { MemoryLog } from './memory-log.ts';
export { createMemoryLog } from './memory-log.ts';
export { applyLog, repairFromLog } from './recovery/apply-log.ts';
export { findAside, readAsideState } from './recovery/aside-values.ts';
export type { DataDirProblem, DataDirReport, DataDirVerdict } from './recovery/check.ts';
export { checkDataDir } from './recovery/check.ts';
export { isDamageError, isUnrecoverableError } from './recovery/corrupt.ts';
export { previewRecovery, type ReplayedLog } from './recovery/preview.ts';
export { canRebuild } from './recovery/rebuild.ts';
export {
  describeSoleVoterLoss,
  hasDataAside,
  rebuiltIndex,
  rejectRebuilt,
} from './recovery/start-rules.ts';
export {
  type LastWrite,
  listLastWrites,
  type StoredDataFile,
  walkStoredData,
} from './recovery/stored-data.ts';
export type { RejoinNote } from './rejoin.ts';
export { SeedVote } from './seed-vote.ts';
export { listUnmergedCopies } from './unmerged.ts';
export type { WalDeps, WalOptions } from './wal.ts';
export { openWal, Wal, walDefaults } from './wal.ts';
