// The gRPC transport of the etcd API. A `GrpcAdapter` connects the HTTP/2 framing and the protobuf
// codecs of one connection to the calls of an `EtcdServer`. The module does no I/O, so that the
// simulator can run it. Invalid input or an exception fails one call or connection, never the node.
export { GrpcAdapter, type GrpcWire } from './adapter.ts';
