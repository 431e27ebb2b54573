// Leases, and the queues behind locks and elections. Start at `QueueEntry`. A holder considers its lease
// lost before the cluster does (invariant L3), and a lock is granted only after a linearizable read or
// write (L4).
export { AwaitingFrame } from './awaiting-frame.ts';
export { detectDeadlock } from './deadlock.ts';
export {
  type CampaignOptions,
  campaign,
  getLeader,
  type Leader,
  type Leadership,
  observe,
} from './election.ts';
export { Enqueuer, JoinLimiter } from './enqueuer.ts';
export { type Holder, type LockContext, LockHolders } from './holders.ts';
export { LazySignal } from './lazy-signal.ts';
export { mayBeReissued } from './lease.ts';
export { ClientLeases, type GrantOptions, type LeaseReport } from './leases.ts';
export {
  acquireLock,
  acquirePermit,
  acquireReadWriteLock,
  captureLockOptions,
  checkPermits,
  type LockOptions,
  runWithLock,
  tryLock,
} from './lock.ts';
export {
  defaultLengthMs,
  isDeletion,
  type Lock,
  type PlaceOptions,
  type QueueClient,
  QueueEntry,
  waitForEvent,
} from './queue.ts';
export {
  childPath,
  hasOwner,
  isQueueEntry,
  type QueueFile,
  readFirstPage,
} from './queue-search.ts';
export { withQueueTimeout } from './queue-timeout.ts';
export { resumeLock } from './resume.ts';
