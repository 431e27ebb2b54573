// Wires a node to the real system: disk, sockets, TLS, logging and the backup copier process.
//
// Start at `startDaemon`, which runs one node instance after another in this process until it is
// stopped. `checkDataDirectory`, `newEpoch` and `restoreInto` implement the offline commands of
// `doozerd`, and `runCopier` is the entry point of the copier process.
//
// Addresses are checked before anything is written, and a failed start leaves nothing running.
export { fitHeapToHiddenLimit, tuneGarbageCollection } from '../../io/system/index.ts';
export type { EpochPlan, InitialEtcdData } from '../lifecycle/index.ts';
export { doozerEtcdProfile } from '../lifecycle/index.ts';
export type { DataDirReport } from '../wal/index.ts';
export {
  type LastWrite,
  listLastWrites,
  readIdentity,
  type StoredDataFile,
  walkStoredData,
} from '../wal/index.ts';
export { allocateInitialMembers } from './address.ts';
export {
  openBackupStore,
  openTemporaryDisk,
  readBackupState,
  replayBackupWrites,
} from './backup-store.ts';
export { runCopier } from './copier-main.ts';
export {
  checkDataDirectory,
  readDataDirectory,
  rejectMistakenDirectory,
} from './data-directory.ts';
export type { MemberProbe } from './member-probe.ts';
export { newEpoch } from './new-epoch.ts';
export type { Daemon, DaemonOptions, DaemonTls } from './options.ts';
export { type RecordedMember, readRecordedMember } from './peers/peer-record.ts';
export { type RestoreRequest, type RestoreSummary, restoreInto } from './restore.ts';
export { startDaemon } from './start.ts';
