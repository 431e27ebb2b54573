// Field encodings of the on-disk formats. Numbers are little-endian, and integers up to 2^53 - 1
// take eight bytes.
import { assert, concatBytes, type NodeId, parseNodeId, utf8 } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { Reader } from '../../../protocol/index.ts';

const twoTo32 = 2 ** 32;

export function writeU64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / twoTo32), true);
}

/** Reads the integer at `at`. Corrupt bytes may yield a value that is not a safe integer. */
export const readU64 = (view: DataView, at: number): number =>
  view.getUint32(at + 4, true) * twoTo32 + view.getUint32(at, true);

export const toDataView = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

// Encoders for small, rarely written structures, which the protocol's `Reader` decodes. Log records
// have their own codec.

export const encodeFlag = (value: boolean): Uint8Array => Uint8Array.of(value ? 1 : 0);

export function encodeU32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  toDataView(bytes).setUint32(0, value, true);
  return bytes;
}

export function encodeU64(value: number): Uint8Array {
  assert(
    Number.isSafeInteger(value) && value >= 0,
    'a stored number must be a non-negative safe integer',
  );
  const bytes = new Uint8Array(8);
  writeU64(toDataView(bytes), 0, value);
  return bytes;
}

export function encodeText(value: string): Uint8Array {
  const bytes = utf8(value);
  assert(bytes.length < 2 ** 16, 'a stored string must not exceed 65535 bytes');
  return concatBytes([Uint8Array.of(bytes.length & 255, bytes.length >>> 8), bytes]);
}

export const encodePosition = ({ index, term }: Position): Uint8Array =>
  concatBytes([encodeU64(index), encodeU64(term)]);

export const readNodeId = (reader: Reader): NodeId =>
  parseNodeId(reader.text()) ?? reader.fail('a node id is malformed');
