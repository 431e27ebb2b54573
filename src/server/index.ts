// Request handling for the native and legacy client protocols: authentication, permissions, limits,
// reads, writes and watches. The module does no I/O: a listener wraps each transport in a
// `NativeConnection` or `LegacyConnection`, which opens a session on the `Server`.
//
// Clients other than operators reach the node only through `AuthorizedNode`. The requests, waits
// and buffered bytes of each connection are bounded (invariant N3). An unexpected exception fails
// one request or connection, never the node.
export type { Secrets } from './access.ts';
export { AlarmWatch } from './alarm-watch.ts';
export type { ServerLimits } from './client-connection.ts';
export { type Connection, endAll, type Use, type Wire } from './connections.ts';
export { DoozerConnection } from './doozer-connection.ts';
export type { DoozerSession, DoozerSink } from './doozer-session.ts';
export { slotsOf } from './health.ts';
export type { About } from './native-answers.ts';
export { closeCodes, NativeConnection } from './native-connection.ts';
export type { NativeSession, NativeSink } from './native-session.ts';
export type { ClientPort, OpenConnection } from './open-connections.ts';
export { RequestQueue } from './request-queue.ts';
export { ResponseQueue, Unsent } from './response-queue.ts';
export type { Rights } from './rights.ts';
export type { Opened, ServerParts } from './server.ts';
export { Server } from './server.ts';
export { HalfFrame, Unfinished } from './unfinished.ts';
