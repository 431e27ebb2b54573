// The messages of the etcd v3 API: their types, the method table, etcd's errors, and the protobuf
// and JSON codecs. Start at `methods`. Decoders throw only `MessageError`, do bounded work, and
// return nothing that shares memory with their input. `protocol` does not re-export this directory,
// so that a node without `-etcd` never loads it.
export type { EtcdError } from './errors.ts';
export { etcdErrors, grpcCodes, MessageError, toHttpStatus } from './errors.ts';
export type { Method, MethodName, RequestOf, ResponseOf } from './methods.ts';
export { findJsonMethod, findMethod, methods } from './methods.ts';
export type { MessageType } from './schema.ts';
export type * from './types.ts';
