// Decides who holds a lock, for `doozer locks` and the web view. `locateEntry` finds the lock that a
// file belongs to, and `LockQueue` tells holders from waiters. The rules mirror `client/locks` and
// etcd's clients, and use only what a client can read.
export {
  type EntryFile,
  type EntryPlacement,
  isLeasedForLocks,
  type LockKind,
  listQueueGlobs,
  locateEntry,
  locksDirectory,
} from './entry.ts';
export { type JobRecordPlacement, locateJobRecord } from './job-records.ts';
export {
  formatTrigger,
  isConnectedProcess,
  parseTrigger,
  processesDirectoryName,
  processSuffix,
  recentProcessSuffix,
  triggerSuffix,
} from './processes.ts';
export { addToQueue, blockEnclosingLocks, type LockQueue, type QueueEntry } from './queue.ts';
export {
  announcesProcesses,
  formatJobRecord,
  type OnceRecord,
  onceFileName,
  parseOnceRecord,
  parseScheduleRecord,
  type RunResult,
  type ScheduledResult,
  type ScheduleRecord,
  scheduleFileName,
  stoppedRunError,
  toRepeatDelayMs,
} from './schedule.ts';
export {
  type Division,
  failuresDirectoryName,
  formatShards,
  isShardName,
  layoutFileName,
  leasesDirectoryName,
  namedQueuePrefix,
  parseShardFailures,
  parseShareLayout,
  parseShareWorker,
  type ShardFailures,
  type ShareLayout,
  type ShareWorker,
  shareDirectoryName,
  toCheckpointsName,
  toDivision,
  toShardName,
  workersDirectoryName,
} from './share.ts';
