import { assert } from '../../base/index.ts';
import { OutputBuffer } from '../output-buffer.ts';
import { decodeFields, encodeFields, type Fields } from './fields.ts';
import {
  type DoozerRequest,
  type DoozerResponse,
  emptyDoozerRequest,
  emptyDoozerResponse,
} from './types.ts';

const requestFields: Fields<DoozerRequest> = new Map([
  [1, ['tag', 'int32']],
  [2, ['verb', 'int32']],
  [4, ['path', 'string']],
  [5, ['value', 'bytes']],
  [6, [null, 'int32']],
  [7, ['offset', 'int32']],
  [9, ['rev', 'int64']],
]);

/** In ascending order, as the legacy doozerd writes them. */
const responseFields: Fields<DoozerResponse> = new Map([
  [1, ['tag', 'int32']],
  [2, ['flags', 'int32']],
  [3, ['rev', 'int64']],
  [5, ['path', 'string']],
  [6, ['value', 'bytes']],
  [8, ['len', 'int32']],
  [100, ['errCode', 'int32']],
  [101, ['errDetail', 'string']],
]);

const output = new OutputBuffer();

function writeFrame(body: Uint8Array): void {
  const at = output.reserveAndAdvance(4);
  for (let i = 0; i < 4; i++) output.bytes[at + i] = body.length >>> (24 - 8 * i);
  output.writeBytes(body);
}

/**
 * Decodes a request frame without its length prefix. Returns `null` if it is malformed, in which
 * case the server closes the connection without a response. As in the legacy doozerd, the last of
 * repeated fields wins, unknown fields are skipped, and a known field with the wrong wire type is
 * an error.
 */
export const decodeDoozerRequest = (frame: Uint8Array): DoozerRequest | null =>
  decodeFields(requestFields, emptyDoozerRequest, frame);

/** Encodes a request as a complete frame, including the length prefix. */
export function encodeDoozerRequest(request: DoozerRequest): Uint8Array {
  output.beginMessage();
  writeFrame(encodeFields(requestFields, request));
  return output.endMessage();
}

/** Encodes a response as a complete frame, including the length prefix. */
export const encodeDoozerResponse = (response: DoozerResponse): Uint8Array =>
  encodeDoozerResponses([response], 0, 1).bytes;

/**
 * Encodes responses from index `first` until all are done or the output reaches `bytesEnough`.
 * Returns the frames and their count.
 */
export function encodeDoozerResponses(
  responses: readonly DoozerResponse[],
  first: number,
  bytesEnough: number,
): { readonly bytes: Uint8Array; readonly count: number } {
  output.beginMessage();
  let next = first;
  while (next < responses.length && output.length < bytesEnough) {
    const response = responses[next++] as DoozerResponse;
    assert(Number.isSafeInteger(response.rev ?? 0), 'rev must be a safe integer');
    writeFrame(encodeFields(responseFields, response));
  }
  return { bytes: output.endMessage(), count: next - first };
}

/** Decodes a response frame without its length prefix. Returns `null` if it is malformed. */
export const decodeDoozerResponse = (frame: Uint8Array): DoozerResponse | null =>
  decodeFields(responseFields, emptyDoozerResponse, frame);
