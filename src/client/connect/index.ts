// The entry point of the `doozer` package: everything exported here is public API. Start at
// `connect`, which resolves a URI and creates a `Client` with real sockets and the process clock.
// `await using` needs these types, which a program's own `lib` setting may omit.
/// <reference lib="esnext.disposable" preserve="true" />

export type {
  BootNumber,
  ClusterId,
  LeaseId,
  Lineage,
  LogIndex,
  LogLevel,
  Membership,
  NodeId,
  Revision,
  Term,
} from '../../base/index.ts';
export {
  ClusterError,
  type Effect,
  type ErrorCode,
  errorCodes,
  type KeyForm,
  type Retry,
} from '../../base/index.ts';
export type { Alarm } from '../../core/health/index.ts';
export type { Endpoint, Instance, InstanceState } from '../../core/services/index.ts';
export type { TlsFiles, TlsTexts } from '../../io/interfaces/index.ts';
export type {
  BackupHealth,
  ClockPair,
  ConnectionReport,
  LogDigest,
  LogPosition,
  MemberChange,
  MemberHealth,
  MemoryHealth,
  NodeHealth,
  NodeHome,
  NodeReport,
  ReplicaHealth,
  ReplicaReader,
  WrittenBy,
} from '../../protocol/native/index.ts';
export type { ClusterUri, InvalidUri } from '../discovery/index.ts';
export { parseUri } from '../discovery/index.ts';
export type {
  Admin,
  CallOptions,
  CampaignOptions,
  Client,
  ClientEvents,
  ClientListener,
  ClientOptions,
  Compare,
  Counted,
  CountOptions,
  Created,
  Decision,
  Decision as TransactionResult,
  DeleteOptions,
  EntriesOptions,
  Event,
  EventOptions,
  FileContent,
  FileStat,
  FollowedFile,
  GrantOptions,
  Health,
  InstanceOptions,
  Joiner,
  KeyOf,
  Keys,
  KeysOptions,
  Leader,
  Leadership,
  Lease,
  LeaseOptions,
  LeaseReport,
  Listing,
  ListOptions,
  Lock,
  LockOptions,
  LogEntries,
  LogPlace,
  LogState,
  Members,
  Operation,
  OperationOf,
  PlaceOptions,
  PlaceOptions as QueueEntryOptions,
  Reading,
  Reading as ReadResult,
  ReadOptions,
  Registration,
  Relation,
  ResultOf,
  ResultsOf,
  Service,
  ServiceOptions,
  SetOptions,
  Transaction,
  WaitOptions,
  WalkedFile,
  WatchOptions,
} from '../index.ts';
export { count, create, del, get, oldestRevision, put, when } from '../index.ts';
export { connect } from './connect.ts';
export type { ConnectOptions } from './options.ts';
