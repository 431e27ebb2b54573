// The client library. It gets its sockets, clock and PRNG as dependencies, so it also runs in the
// simulator. Start at `Client`; `connect/` is the public entry point. A `Call` retries one request,
// `ConnectionManager` fails over between nodes, and `SessionManager` numbers writes so that each is
// applied at most once (invariants S2, S3). Watches resume without gaps or duplicates (W1, W2). A
// holder considers its lease lost before the cluster does (L3), and a lock is granted only after a
// linearizable read or write (L4).
export type { Admin } from './admin.ts';
export { checkDuration } from './arguments/arguments.ts';
export type { OptionRules } from './arguments/options.ts';
export { captureOptions, checkOptionNames } from './arguments/options.ts';
export type { TtlOptions } from './arguments/ttl.ts';
export type { DeleteOptions, SetOptions } from './arguments/write-arguments.ts';
export { Client } from './client.ts';
export {
  type AppliedConfig,
  type ApplyConfigOptions,
  RejectedConfigError,
} from './config/apply.ts';
export type { Config, ConfigStatus } from './config/config.ts';
export type { Configs } from './config/many/configs.ts';
export type { ConfigsChange } from './config/many/live-documents.ts';
export { setPromiseGuard } from './config/promise-guard.ts';
export { InvalidValueError, type Schema } from './config/schema.ts';
export type { ConfigOptions } from './config/start.ts';
export { type Event, type FileContent, WalkedFile } from './data/bodies.ts';
export type { ListingOrEvent } from './data/changes.ts';
export { streamChanges, walkTogether } from './data/changes.ts';
export { adviseOnEtcdNamesakes } from './data/etcd-namesakes.ts';
export type { FileChange, FollowedFile, FollowedFiles } from './data/follow.ts';
export type { KeyOf, Keys, KeysOptions } from './data/keys.ts';
export type { Listing } from './data/listing.ts';
export type {
  Compare,
  Decision,
  Operation,
  OperationOf,
  Relation,
  ResultOf,
  ResultsOf,
  Transaction,
} from './data/transaction.ts';
export { count, create, del, get, put, when } from './data/transaction.ts';
export { TreeDeletion, type TreeDeletionDeps } from './data/tree-deletion.ts';
export type { Updater } from './data/update.ts';
export type { ClientEvents, ClientListener } from './events.ts';
export type { Lease, LeaseOptions, Releasable } from './leases/lease.ts';
export type {
  CampaignOptions,
  Leader,
  Leadership,
  LeaderTask,
  LeadOptions,
} from './locks/election.ts';
export type { Guarded } from './locks/fence.ts';
export type { LockOptions } from './locks/lock.ts';
export type { Lock, PlaceOptions } from './locks/queue.ts';
export { decodeName, encodeName } from './names.ts';
export type { Namespace } from './namespace.ts';
export type { Calendar } from './schedule/due.ts';
export type {
  OnceOptions,
  Run,
  ScheduledRun,
  ScheduleOptions,
} from './schedule/types.ts';
export type { InstanceOptions, Registration } from './services/registration.ts';
export { validateInstance } from './services/registration.ts';
export { streamWithReloads } from './services/reloading-stream.ts';
export type { Service, ServiceOptions } from './services/service.ts';
export { applyServiceChange, pickByWeight, toServiceFile } from './services/service.ts';
export type {
  CheckpointConverter,
  NamedShard,
  Shard,
  ShardTask,
  ShareOptions,
} from './share/types.ts';
export { isTemporary, oldestRevision } from './transport/reply-errors.ts';
export type {
  CallOptions,
  ClientDeps,
  ClientOptions,
  CloseOptions,
  Counted,
  CountedInWindow,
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
  PrivateFiles,
  Reading,
  ReadOptions,
  WaitOptions,
  WatchOptions,
  WindowOptions,
} from './types.ts';
export { setWarningHandler } from './warnings.ts';
