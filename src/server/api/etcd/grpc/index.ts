// The gRPC transport of the etcd API. A `GrpcTransport` connects the HTTP/2 framing and the protobuf
// codecs of one connection to the calls of an `EtcdServer`. The module does no I/O, so that the
// simulator can run it. Invalid input or an exception fails one call or connection, never the node.

export { Http2MessageStream, type Http2StreamDeps } from './http2-message-stream.ts';
export { GrpcTransport, type GrpcWire } from './transport.ts';
