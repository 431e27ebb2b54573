// The services of the etcd v3 API, independent of the transport. Start at `EtcdServer`: a transport
// connects to it and opens calls, `EtcdConnection` admits them, and the handlers in the services
// respond through `Call`. Authentication, permissions, audit and limits are those of `server/api/rpc`.
//
// A call that may have taken effect fails only with `request timed out`. An unexpected exception
// fails one call, never the node.
export { etcdApiVersion } from './cluster.ts';
export type { EtcdConnection } from './connection.ts';
export { EtcdServer } from './server.ts';
export type { CallInput, CallTransport, EtcdPeer } from './transport.ts';
