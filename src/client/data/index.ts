// Files, transactions, watches and `follow`. Start at `Watches` and `captureTransaction`. Watches resume
// without gaps or duplicates (invariants W1, W2).
export { Batcher, takeBatch, type Write } from './batcher.ts';
export { BodyReader, Event, FileContent, WalkedFile, withLeftMs } from './bodies.ts';
export { cancellableIterator } from './cancellable-iterator.ts';
export { captureTransaction } from './capture-transaction.ts';
export {
  type AtomicChanges,
  type BeforeRetry,
  type ChangesClient,
  type KnownFile,
  type ListingOrEvent,
  registerChangesSource,
  streamChanges,
  walkTogether,
} from './changes.ts';
export { adviseOnEtcdNamesakes } from './etcd-namesakes.ts';
export { createFencedSend, type Fence, type Guarded, hasGuard, toFence } from './fence.ts';
export {
  type FileChange,
  type FollowedFile,
  type FollowedFiles,
  followFiles,
  getFollowedRevision,
} from './follow.ts';
export { type KeyOf, KeySpaces, Keys, type KeysOptions } from './keys.ts';
export {
  type Lease,
  type LeaseOptions,
  type Releasable,
  toLeaseId,
  toLiveLeaseId,
} from './lease-options.ts';
export { PathPrefix } from './path-prefix.ts';
export { registerRoute, sendAlone } from './sole-operation.ts';
export {
  type Compare,
  count,
  create,
  type Decision,
  del,
  get,
  type Operation,
  type OperationOf,
  put,
  type Relation,
  type ResultOf,
  type ResultsOf,
  type Transaction,
  toDecision,
  when,
} from './transaction.ts';
export {
  deleteTree,
  rootDeletionError,
  TreeDeletion,
  type TreeDeletionDeps,
} from './tree-deletion.ts';
export type {
  Counted,
  CountedInWindow,
  CountOptions,
  Created,
  DeleteTreeOptions,
  FileStat,
  Reading,
  WatchOptions,
  WindowOptions,
} from './types.ts';
export { type Updater, updateFile } from './update.ts';
export { UsageTotals } from './usage-totals.ts';
export { Watches, WatchRefusedError } from './watch.ts';
export { WatchQueue } from './watch-queue.ts';
export {
  checkSoleOptions,
  type DeleteOptions,
  parseCountOptions,
  parseSetOptions,
  parseUnchangedSince,
  parseWindowOptions,
  parseWriteOptions,
  type SetOptions,
} from './write-arguments.ts';
export { writeIfRevision } from './write-if-revision.ts';
