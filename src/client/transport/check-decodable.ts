import { errorMessage } from '../../base/index.ts';
import { decodeRequests, encodeRequests, type NativeRequest } from '../../protocol/native/index.ts';
import { noSessionFields } from './session.ts';

/**
 * Checks that a node can decode `request`, which contains values supplied by the caller. Otherwise
 * every node would close the connection, which other requests share.
 */
export function checkDecodable(action: string, request: object): void {
  try {
    decodeRequests(encodeRequests([{ ...request, ...noSessionFields, tag: 1 } as NativeRequest]));
  } catch (error) {
    throw new TypeError(`${action}: ${errorMessage(error)}`, { cause: error });
  }
}
