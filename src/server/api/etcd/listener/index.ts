// The port of the etcd API. `EtcdListener` tells HTTP/2 from HTTP/1 by a connection's first bytes,
// and serves gRPC on the former, and the JSON gateway and health checks on the latter. It shares the
// connection limits and memory account of the node's main port. The daemon imports this module only
// if the API is enabled.
export { EtcdListener } from './etcd-listener.ts';
export type { EtcdEndpoint } from './etcd-port.ts';
