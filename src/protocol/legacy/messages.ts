import { assert } from '../../base/index.ts';
import { ProtoReader } from './proto-reader.ts';
import { ProtoWriter } from './proto-writer.ts';
import type { DoozerRequest, DoozerResponse } from './types.ts';

const writer = new ProtoWriter();

/**
 * Decodes a request frame without its length prefix. Returns `null` if it is malformed, in which
 * case the server closes the connection without a response. As in the legacy doozerd, the last of
 * repeated fields wins, unknown fields are skipped, and a known field with the wrong wire type is
 * an error.
 */
export function decodeDoozerRequest(frame: Uint8Array): DoozerRequest | null {
  const reader = new ProtoReader(frame);
  let tag: number | null = null;
  let verb: number | null = null;
  let path: string | null = null;
  let value: Uint8Array | null = null;
  let offset: number | null = null;
  let rev: number | null = null;
  for (let field = reader.nextFieldNumber(); field !== 0; field = reader.nextFieldNumber()) {
    switch (field) {
      case 1:
        tag = reader.int32();
        break;
      case 2:
        verb = reader.int32();
        break;
      case 4:
        path = reader.string();
        break;
      case 5:
        value = reader.bytes();
        break;
      case 6:
        reader.int32();
        break;
      case 7:
        offset = reader.int32();
        break;
      case 9:
        rev = reader.int64();
        break;
      default:
        reader.skip(field);
    }
  }
  return reader.isMalformed ? null : { tag, verb, path, value, offset, rev };
}

/** Encodes a request as a complete frame, including the length prefix. */
export function encodeDoozerRequest(request: DoozerRequest): Uint8Array {
  writer.beginMessage().beginFrame();
  writer.number(1, request.tag);
  writer.number(2, request.verb);
  writer.text(4, request.path);
  writer.binary(5, request.value);
  writer.number(7, request.offset);
  writer.number(9, request.rev);
  writer.endFrame();
  return writer.endMessage();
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
  writer.beginMessage();
  let next = first;
  while (next < responses.length && writer.length < bytesEnough) {
    putResponse(responses[next++] as DoozerResponse);
  }
  return { bytes: writer.endMessage(), count: next - first };
}

/** Writes fields in ascending order, like the legacy doozerd. */
function putResponse(response: DoozerResponse): void {
  const { rev } = response;
  assert(rev === null || Number.isSafeInteger(rev), 'rev must be a safe integer');
  writer.beginFrame();
  writer.number(1, response.tag);
  writer.number(2, response.flags);
  writer.number(3, rev);
  writer.text(5, response.path);
  writer.binary(6, response.value);
  writer.number(8, response.len);
  writer.number(100, response.errCode);
  writer.text(101, response.errDetail);
  writer.endFrame();
}

/** Decodes a response frame without its length prefix. Returns `null` if it is malformed. */
export function decodeDoozerResponse(frame: Uint8Array): DoozerResponse | null {
  const reader = new ProtoReader(frame);
  let tag: number | null = null;
  let flags: number | null = null;
  let rev: number | null = null;
  let path: string | null = null;
  let value: Uint8Array | null = null;
  let len: number | null = null;
  let errCode: number | null = null;
  let errDetail: string | null = null;
  for (let field = reader.nextFieldNumber(); field !== 0; field = reader.nextFieldNumber()) {
    switch (field) {
      case 1:
        tag = reader.int32();
        break;
      case 2:
        flags = reader.int32();
        break;
      case 3:
        rev = reader.int64();
        break;
      case 5:
        path = reader.string();
        break;
      case 6:
        value = reader.bytes();
        break;
      case 8:
        len = reader.int32();
        break;
      case 100:
        errCode = reader.int32();
        break;
      case 101:
        errDetail = reader.string();
        break;
      default:
        reader.skip(field);
    }
  }
  return reader.isMalformed ? null : { tag, flags, rev, path, value, len, errCode, errDetail };
}
