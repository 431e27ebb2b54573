// Carries requests to the cluster. Start at `Requests`. A `Call` retries one request, `ConnectionManager`
// fails over between nodes, and `SessionManager` numbers writes so that each is applied at most once
// (invariants S2, S3). The library's rules for temporary errors and backoff are all here.
export { Call, type CallDeps } from './call.ts';
export { rethrowWithCallerStack } from './caller-stack.ts';
export { Cleanups } from './cleanups.ts';
export { Connection, type PendingRequest } from './connection.ts';
export { ConnectionManager } from './connection-manager.ts';
export {
  type ClientEvents,
  type ClientListener,
  ConnectionEvents,
  type Diagnostics,
} from './events.ts';
export { ClientKeepAlives, type RenewableLease } from './keep-alives.ts';
export { type Listing, pageLimit } from './listing.ts';
export { PendingWork } from './pending-work.ts';
export { oldestRevision, toClusterError } from './reply-errors.ts';
export { Requests } from './requests.ts';
export type { ReplyTo, RequestFields } from './retry.ts';
export { retryDelayMs } from './retry-delay.ts';
export { RollbackCheck } from './rollback-check.ts';
export { noSessionFields } from './session.ts';
export { SessionManager } from './session-manager.ts';
export { type LogState, SnapshotDownload } from './snapshot-download.ts';
export {
  isFull,
  isOutage,
  isRetryable,
  isShortage,
  isSurvivable,
  isTemporary,
} from './temporary-errors.ts';
export { cleanupMs, withTimeout } from './with-timeout.ts';
