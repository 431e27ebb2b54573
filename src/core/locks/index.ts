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
export { addToQueue, blockEnclosingLocks, type LockQueue, type QueueEntry } from './queue.ts';
export {
  formatShards,
  parseShareWorker,
  type ShareSummary,
  type ShareWorker,
  shareDirectoryName,
  summariseShare,
  workersDirectoryName,
} from './share.ts';
