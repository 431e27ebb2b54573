// The client library. It gets its sockets, clock and PRNG as dependencies, so it also runs in the
// simulator. Start at `Client` and `Namespace`, which only check arguments and call the modules in the
// subdirectories. `connect/` is the public entry point.
export type { Admin } from './admin.ts';
export { Client } from './client.ts';
export type {
  CallOptions,
  EventOptions,
  ListOptions,
  OptionRules,
  ReadOptions,
  TtlOptions,
  WaitOptions,
} from './common/index.ts';
export {
  captureOptions,
  checkDuration,
  checkOptionNames,
  setWarningHandler,
} from './common/index.ts';
export type {
  Config,
  ConfigOptions,
  ConfigStatus,
  Configs,
  ConfigsChange,
  PrivateFiles,
} from './config/index.ts';
export {
  type AppliedConfig,
  type ApplyConfigOptions,
  hasRejection,
  InvalidValueError,
  listMistakes,
  listObjections,
  listPrograms,
  type Objection,
  RejectedConfigError,
  type Schema,
  type SettingIssue,
  setPromiseGuard,
  suggestFollowedPath,
  surveyOrError,
  toStatusQuery,
} from './config/index.ts';
export type {
  Compare,
  Counted,
  CountedInWindow,
  CountOptions,
  Created,
  Decision,
  DeleteOptions,
  DeleteTreeOptions,
  FileChange,
  FileStat,
  FollowedFile,
  FollowedFiles,
  Guarded,
  KeyOf,
  Keys,
  KeysOptions,
  Lease,
  LeaseOptions,
  ListingOrEvent,
  Operation,
  OperationOf,
  Reading,
  Relation,
  Releasable,
  ResultOf,
  ResultsOf,
  SetOptions,
  Transaction,
  Updater,
  WatchOptions,
  WindowOptions,
} from './data/index.ts';
export {
  adviseOnEtcdNamesakes,
  count,
  create,
  del,
  type Event,
  type FileContent,
  get,
  put,
  sendAlone,
  streamChanges,
  TreeDeletion,
  type TreeDeletionDeps,
  WalkedFile,
  walkTogether,
  when,
} from './data/index.ts';
export type {
  AddOptions,
  Calendar,
  CheckpointConverter,
  FailedJob,
  FailedJobsResult,
  Job,
  JobResult,
  JobState,
  JobStatus,
  LeaderTask,
  LeadOptions,
  NamedShard,
  OnceOptions,
  Queue,
  QueueJob,
  QueueStatus,
  Rest,
  Run,
  ScheduledRun,
  ScheduleOptions,
  Shard,
  ShardTask,
  ShareOptions,
  TestClock,
  TimedJob,
  WorkOptions,
} from './jobs/index.ts';
export { createJobSource, RetryLaterError, UnrecoverableError } from './jobs/index.ts';
export type {
  CampaignOptions,
  GrantOptions,
  Leader,
  Leadership,
  LeaseReport,
  Lock,
  LockOptions,
  PlaceOptions,
} from './locks/index.ts';
export { decodeName, encodeName } from './names.ts';
export type { Namespace } from './namespace.ts';
export type { InstanceOptions, Registration, Service, ServiceOptions } from './services/index.ts';
export {
  applyServiceChange,
  pickByWeight,
  streamWithReloads,
  toServiceFile,
  validateInstance,
} from './services/index.ts';
export type {
  ClientEvents,
  ClientListener,
  Diagnostics,
  Listing,
  LogState,
} from './transport/index.ts';
export { isTemporary, oldestRevision } from './transport/index.ts';
export type {
  ClientDeps,
  ClientOptions,
  CloseOptions,
  DrainOptions,
  EntriesOptions,
  Health,
  Joiner,
  LogEntries,
  LogPlace,
  Members,
} from './types.ts';
