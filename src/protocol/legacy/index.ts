// The legacy protocol (doozer of 2011): proto2 messages with a 4-byte big-endian length prefix.
//
// `DoozerFramer` splits a stream into frames, and the `encode*` and `decode*` functions convert
// single messages. Decoders return `null` for malformed input. Existing clients depend on the exact
// bytes, so the format cannot change.
export { DoozerFramer } from './framer.ts';
export {
  decodeDoozerRequest,
  decodeDoozerResponse,
  encodeDoozerRequest,
  encodeDoozerResponse,
  encodeDoozerResponses,
} from './messages.ts';
export type { DoozerError, DoozerRequest, DoozerResponse, DoozerVerb } from './types.ts';
export {
  doozerErrors,
  doozerFlags,
  doozerVerbs,
  emptyDoozerRequest,
  emptyDoozerResponse,
} from './types.ts';
