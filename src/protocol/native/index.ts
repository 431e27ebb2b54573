// The native client protocol: hellos, requests and replies, encoded as msgpack over WebSockets.
//
// Start at `encodeRequests`, `decodeRequests`, `encodeReplies` and `decodeReplies`. The tables in
// `requests.ts` and `replies.ts` define every message, and `nativeProtocol` lists the versions.
// Decoders accept untrusted input and throw ERR_BAD_FRAME if it is malformed. Released encodings
// never change; newer versions only append fields.

export type {
  ConfigProgram,
  ConfigQuery,
  ConfigState,
  ConfigSurvey,
  ConfigVerdict,
  UnreadSetting,
} from './config.ts';
export {
  isBriefQuery,
  measureUnread,
  memberIsAway,
  programsAreReturning,
  replicaIsAway,
  sizeOfConfigFiles,
  sizeOfConfigProgram,
} from './config.ts';
export {
  describeHolders,
  describeUnread,
  findObjection,
  formatPrograms,
  listProblems,
  listSurveyFindings,
  listUnreadFindings,
  toHolderQuery,
} from './config-summary.ts';
export { encodeReplies } from './encode-replies.ts';
export type { ClientHello, ServerHello } from './hello.ts';
export {
  decodeClientHello,
  decodeServerHello,
  encodeClientHello,
  encodeServerHello,
  nativeProtocol,
} from './hello.ts';
export { type ConnectionPurpose, parsePurpose, purposeHeader } from './purpose.ts';
export type { NativeReply } from './replies.ts';
export { decodeReplies } from './replies.ts';
export { getRecycler } from './reply-writer.ts';
export type { InSession, NativeRequest } from './requests.ts';
export { decodeRequests, decodeRequestsLazily, encodeRequests } from './requests.ts';
export { sizeHint, transactionBytes } from './sizes.ts';
export type {
  BackupHealth,
  ClockPair,
  ConnectionReport,
  DirectoryUsage,
  HistoryPage,
  HistoryQuery,
  LeaseEntry,
  LogDigest,
  LogPosition,
  LostValue,
  LostValuesPage,
  LostValuesQuery,
  MemberChange,
  MemberHealth,
  MemoryHealth,
  NativeCompare,
  NativeEvent,
  NativeFile,
  NativeOperation,
  NativeRelation,
  NativeResult,
  NodeHealth,
  NodeHome,
  NodeReport,
  OldSecret,
  OldSecretUser,
  PastChange,
  QuotaEntry,
  ReplicaHealth,
  ReplicaReader,
  ReplicaRecord,
  SeedReport,
  UsageEntry,
  WrittenBy,
} from './types.ts';
export { relations } from './types.ts';
export { formatClient, formatTimestamp, formatWrittenBy, writtenByField } from './written-by.ts';
