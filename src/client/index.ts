// The client library. It gets its sockets, clock and PRNG as dependencies, so it also runs in the
// simulator. Start at `Client`; `connect/` is the public entry point. A `Call` retries one request,
// `ConnectionManager` fails over between nodes, and `SessionManager` numbers writes so that each is
// applied at most once (invariants S2, S3). Watches resume without gaps or duplicates (W1, W2). A
// holder considers its lease lost before the cluster does (L3), and a lock is granted only after a
// linearizable read or write (L4).
export type { Added } from './added.ts';
export type { Admin } from './admin.ts';
export { checkDuration } from './arguments.ts';
export type { Event, FileContent, WalkedFile } from './bodies.ts';
export type { Changes } from './changes.ts';
export { changes } from './changes.ts';
export { Client } from './client.ts';
export type { CampaignOptions, Leader, Leadership, LeaderTask, LeadOptions } from './election.ts';
export type { ClientEvents, ClientListener } from './events.ts';
export type { FileChange, FollowedFile, FollowedFiles } from './follow.ts';
export type { HeldLock } from './held-locks.ts';
export type { KeyOf, Keys, KeysOptions } from './keys.ts';
export type { Lease, LeaseOptions } from './lease.ts';
export type { Listing } from './listing.ts';
export type { LockOptions } from './lock.ts';
export { decodeName, encodeName } from './names.ts';
export type { Namespace } from './namespace.ts';
export type { OptionRules } from './options.ts';
export { captureOptions, checkOptionNames } from './options.ts';
export type { Lock, PlaceOptions } from './queue.ts';
export type { InstanceOptions, Registration } from './registration.ts';
export { validateInstance } from './registration.ts';
export { oldestRevision } from './reply-errors.ts';
export type { Service, ServiceOptions } from './service.ts';
export { applyServiceChange, pickByWeight } from './service.ts';
export type {
  Compare,
  Decision,
  Operation,
  OperationOf,
  Relation,
  ResultOf,
  ResultsOf,
  Transaction,
} from './transaction.ts';
export { count, create, del, get, put, when } from './transaction.ts';
export { TreeDeletion, type TreeDeletionDeps } from './tree-deletion.ts';
export type {
  CallOptions,
  ClientDeps,
  ClientOptions,
  CloseOptions,
  Counted,
  CountOptions,
  Created,
  DeleteTreeOptions,
  Diagnostics,
  DrainOptions,
  EntriesOptions,
  EventOptions,
  FileStat,
  GrantOptions,
  Health,
  Joiner,
  LeaseReport,
  ListOptions,
  LogEntries,
  LogPlace,
  LogState,
  Members,
  Reading,
  ReadOptions,
  WaitOptions,
  WatchOptions,
} from './types.ts';
export type { Updater } from './update.ts';
export { setWarningHandler } from './warnings.ts';
export type { DeleteOptions, SetOptions } from './write-arguments.ts';
