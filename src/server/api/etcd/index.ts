// The services of the etcd v3 API, independent of the transport. `EtcdServer` lists the services
// and creates a `CallDispatcher` for each connection. Authentication, permissions, audit and limits
// are those of `server/api/rpc`.
//
// A transaction over gRPC takes these steps. The JSON gateway replaces the first two and the last.
//
//   grpc/transport.ts       `GrpcTransport` parses the bytes of a socket into HTTP/2 streams.
//   grpc/message-stream.ts  `GrpcMessageStream` opens the call of one stream, and decodes its request.
//   dispatcher.ts           `CallDispatcher.openCall` checks the node's state, the credentials and
//                           the limits, and creates an `EtcdCall` with the method's handler.
//   kv/service.ts           The handler receives the request, and starts a `TxnExecution`.
//   kv/txn.ts               `TxnExecution` proposes the transaction with `EtcdCall.propose`. Once it
//                           is applied, it reads the results and passes them to `EtcdCall.respond`.
//   grpc/writer.ts          The message stream encodes the response, and `GrpcWriter` sends it.
//
// A read-only transaction is not proposed. `TxnExecution` decides it locally, after a read barrier
// unless it is serializable.
//
// `flow` has the backpressure: a call reserves memory before it allocates, and a response that
// needs memory, the disk or a slow client waits unencoded in a `ResponseBacklog`.
//
// A call that may have taken effect fails with `request timed out`, and never in a way that makes a
// client repeat it (S4). An unexpected exception fails one call, never the node.
export { type CallDispatcher, ignoredInput } from './dispatcher.ts';
export { valueExpiredError } from './errors.ts';
export { etcdEstimates } from './flow/estimates.ts';
export type { CallInput, EtcdPeer, MessageStream } from './message-stream.ts';
export { EtcdServer } from './server.ts';
export { type EtcdStats, MethodStats } from './stats.ts';
