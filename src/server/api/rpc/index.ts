// Request handling for the native and legacy client protocols: authentication, permissions, limits,
// reads, writes and watches. The module does no I/O: a listener wraps each transport in a
// `NativeConnection` or `LegacyConnection`, which opens a session on the `Server`.
//
// Clients other than operators reach the node only through `AuthorizedNode`. The requests, waits
// and buffered bytes of each connection are bounded (invariant N3). An unexpected exception fails
// one request or connection, never the node.
export type { Secrets } from './auth/access.ts';
export type { Rights } from './auth/rights.ts';
export { AlarmWatch } from './common/alarm-watch.ts';
export type { ServerLimits } from './common/client-connection.ts';
export { slotsOf } from './common/health.ts';
export type { ClientPort, OpenConnection } from './common/open-connections.ts';
export { RequestQueue } from './common/request-queue.ts';
export { ResponseQueue, Unsent } from './common/response-queue.ts';
export { HalfFrame, Unfinished } from './common/unfinished.ts';
export { type Connection, endAll, type Use, type Wire } from './connections.ts';
export { DoozerConnection } from './legacy/connection.ts';
export type { DoozerSession, DoozerSink } from './legacy/session.ts';
export type { About } from './native/answers.ts';
export { closeCodes, NativeConnection } from './native/connection.ts';
export type { NativeSession, NativeSink } from './native/session.ts';
export type { Opened, ServerParts } from './server.ts';
export { Server } from './server.ts';
