// The messages of the etcd v3 API: their types, the method table, etcd's errors, the protobuf and
// JSON codecs, and etcd's snapshot files. Start at `methods`. The message decoders throw only
// `MessageError`, do bounded work, and return nothing that shares memory with their input.
// `protocol` does not re-export this directory, so that a node without `--etcd` never loads it.
export { decodeBase64 } from './base64.ts';
export type { EtcdError } from './errors.ts';
export { etcdErrors, grpcCodes, MessageError, toHttpStatus } from './errors.ts';
export { encodeWatchParts } from './hot-responses.ts';
export { decodeJson } from './json-decoder.ts';
export { encodeJson, encodeJsonError, encodeJsonStreamError } from './json-encoder.ts';
export { JsonObjectScanner, JsonSplitter } from './json-splitter.ts';
export type { ResponsePart } from './large-responses.ts';
export { splitJson, splitProtobuf } from './large-responses.ts';
export type { Method, MethodName, RequestOf, ResponseOf } from './methods.ts';
export { findJsonMethod, findMethod, methods } from './methods.ts';
export { decodeProtobuf } from './protobuf-decoder.ts';
export { encodeProtobuf } from './protobuf-encoder.ts';
export { eventBytes, keyValueBytesMax, ResponseContents } from './response-size.ts';
export { areSameEvents } from './same-events.ts';
export type { MessageType } from './schema.ts';
export { message } from './schema.ts';
export {
  isAuthWithheld,
  type SnapshotAuth,
  withheldSnapshotAuth,
} from './snapshot/auth-buckets.ts';
export type { RandomAccessFile } from './snapshot/bolt-reader.ts';
export { SnapshotFileError } from './snapshot/bolt-reader.ts';
export type { BoltFile } from './snapshot/bolt-writer.ts';
export { leafBytesMax } from './snapshot/bolt-writer.ts';
export { readRestoredMembers } from './snapshot/restored-log.ts';
export type { SnapshotLease } from './snapshot/snapshot-format.ts';
export type { SnapshotSummary, SplitSnapshot } from './snapshot/snapshot-reader.ts';
export { EtcdSnapshotReader } from './snapshot/snapshot-reader.ts';
export type { SnapshotValues } from './snapshot/snapshot-writer.ts';
export { compareSnapshotLeases, planSnapshot } from './snapshot/snapshot-writer.ts';
export type {
  AlarmMember,
  AlarmRequest,
  AlarmResponse,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthStatusResponse,
  CampaignRequest,
  CampaignResponse,
  CompactionRequest,
  Compare,
  DeleteRangeRequest,
  DeleteRangeResponse,
  Empty,
  HeaderResponse,
  Init,
  KeyValue,
  LeaderKey,
  LeaderRequest,
  LeaderResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseReference,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  LockRequest,
  LockResponse,
  Member,
  MemberListRequest,
  MemberListResponse,
  ProclaimRequest,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  RequestOp,
  ResignRequest,
  ResponseHeader,
  ResponseOp,
  SnapshotResponse,
  StatusResponse,
  TxnRequest,
  TxnResponse,
  UnlockRequest,
  WatchCancelRequest,
  WatchCreateRequest,
  WatchEvent,
  WatchRequest,
  WatchResponse,
} from './types.ts';
