// Request handling for the native and legacy client protocols: authentication, permissions, limits,
// reads, writes and watches. The module does no I/O: a listener wraps each transport in a
// `NativeConnection` or `LegacyConnection`, which opens a session on the `Server`.
//
// Clients other than operators reach the node only through `AuthorizedNode`. `memory` has the
// account that bounds what the clients of all protocols hold (invariant N3), and `flow` connects
// native and legacy connections to it. An unexpected exception fails one request or connection,
// never the node.
export { AccountLimitError } from './account-limits/refusal.ts';
export type { AuthResult } from './auth/authenticator.ts';
export type { PossibleNode } from './auth/node-admission.ts';
export type { MemberProof } from './auth/node-rules.ts';
export type { ClientPermissions } from './auth/permissions.ts';
export type { Secrets } from './auth/secrets.ts';
export { AlarmDetails } from './common/alarm-details.ts';
export { AlarmMonitor } from './common/alarm-monitor.ts';
export type {
  AbandonableWait,
  ClientConnection,
  ServerLimits,
} from './common/client-connection.ts';
export { getDirectoryUsage } from './common/disk-usage.ts';
export { readSlots } from './common/health.ts';
export { LargestUserFinder } from './common/largest-user/finder.ts';
export { findFullestQuota, getClusterMemory } from './common/obstacles.ts';
export type { ClientPort, OpenConnection } from './common/open-connections.ts';
export { submit } from './common/pending-requests.ts';
export { listExpectedReplicas, readReplicaRecords } from './common/replica-records.ts';
export { type Connection, type ConnectionUsage, drainAndClose, type Wire } from './connections.ts';
export { MessageTimeout } from './flow/message-timeout.ts';
export {
  type ResponseScan,
  type ScanEnvironment,
  type ScanOwner,
  ScanRunner,
} from './flow/scan-runner.ts';
export { LegacyConnection } from './legacy/connection.ts';
export type { LegacySession, LegacySink } from './legacy/session.ts';
export type { ClientMemory, MemoryAccount, MemoryOwner } from './memory/account.ts';
export { estimates } from './memory/estimates.ts';
export type { MemoryShare, MemoryWait } from './memory/pool.ts';
export { Reservation } from './memory/reservation.ts';
export { SendBufferMeter } from './memory/send-buffer.ts';
export {
  ServicesTooLargeError,
  type ServiceTableMemory,
  type TableReservation,
} from './memory/service-tables.ts';
export type { MemberReport, NodeInfo } from './native/answers.ts';
export { closeCodes, NativeConnection } from './native/connection.ts';
export { classifyLease } from './native/inventory.ts';
export type { NativeSession, NativeSink, PageAccess } from './native/session.ts';
export type { HandshakeResult, ServerDeps } from './server.ts';
export { Server } from './server.ts';
