// The sockets of a node. `ClientListener` serves the native, legacy, HTTP and peer protocols on one
// port, together with health checks and metrics. `WebListener` serves the web view. A shared
// `ConnectionLimiter` bounds the connections of both. Unsent output and incomplete input are
// bounded too, and an exception fails only the request or connection that caused it.
export { authenticateRequest } from './authentication.ts';
export type { ClientListenerDeps } from './client-listener.ts';
export { ClientListener } from './client-listener.ts';
export { ConnectionLimiter } from './connection-limiter.ts';
export type { RequestHandler, UpgradeHandler } from './http-server.ts';
export { closeGracefully, createHttpServer } from './http-server.ts';
export { ListenerPort } from './listener-port.ts';
export type { EtcdCounts, Metrics } from './metrics.ts';
export type { ListenerTls } from './tls.ts';
export type { WebListenerDeps } from './web-listener.ts';
export { WebListener } from './web-listener.ts';
