// The sockets of a node. `ClientListener` serves the native, legacy, HTTP and peer protocols on one
// port, together with health checks and metrics. The listeners of the web view and the etcd API
// are built from the same parts. A shared `ConnectionLimiter` bounds the connections of all three.
// Unsent output and incomplete input are bounded too, and an exception fails only the request or
// connection that caused it.
export {
  authenticateMetricsRequest,
  authenticateRequest,
  extractSecret,
} from './authentication.ts';
export { ClientConnections } from './client-connections.ts';
export type { ClientListenerDeps } from './client-listener.ts';
export { ClientListener } from './client-listener.ts';
export { ConnectionLimiter } from './connection-limiter.ts';
export type { RequestHandler, UpgradeHandler } from './http-server.ts';
export { closeGracefully, createHttpServer, getRequestPath, rejectSocket } from './http-server.ts';
export { ListenerPort } from './listener-port.ts';
export {
  type LabelledValues,
  type MetricDefinition,
  MetricSet,
  shareRendering,
  valueOrNone,
} from './metric-set.ts';
export type { EtcdCounts, Metrics } from './metrics.ts';
export type { ListenerTls } from './tls.ts';
export { certificateRequiredMessage } from './tls.ts';
