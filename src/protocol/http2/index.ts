// The server side of gRPC over HTTP/2 (RFC 9113, with HPACK from RFC 7541): bytes in, bytes out.
//
// A `GrpcConnection` takes a socket's input in `receive`, starts each call through `open`, and
// returns the bytes to write from `takeOutput`. The caller owns the socket, timers and codecs.
// Invalid input fails its stream or its connection and never throws. Large messages are sent
// without copying, and streams take turns frame by frame. Plain HTTP requests may share the
// connection, and have the same flow control.
export { GrpcConnection } from './connection.ts';
export { frameFlags, frameTypes, http2Errors } from './frames.ts';
export { HpackDecoder } from './hpack.ts';
export { parseTimeoutMs } from './request.ts';
export { encodeField } from './responses.ts';
export type {
  CallHead,
  GrpcConnectionDeps,
  GrpcStream,
  HttpStream,
  StreamHandler,
} from './types.ts';
