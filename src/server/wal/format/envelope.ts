// The envelope that wraps every small structure on disk:
//
//    0  magic, 8 ASCII characters
//    8  u32  version
//   12  u32  length of the body
//   16  u32  checksum of bytes 0 to 16 and the body
//   20  u32  0
//   24       body
import { crc32 } from 'node:zlib';
import { assert, concatBytes, decodeUtf8, utf8 } from '../../../base/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { withFile, writeAtomically } from '../files.ts';
import { describeUnknownVersion } from '../recovery/corrupt.ts';
import { tryRead, unreadable } from '../recovery/unreadable.ts';
import { toDataView } from './fields.ts';

export const envelopeBytes = 24;

/**
 * The magic string that identifies an envelope's contents, and the format version that this release
 * reads and writes.
 */
export type EnvelopeFormat = { readonly magic: string; readonly version: number };

export type UnwrappedEnvelope = {
  readonly body: Uint8Array;
  readonly checksum: number;
  /** The total size, including the envelope. */
  readonly totalBytes: number;
};

export function wrapInEnvelope(format: EnvelopeFormat, body: Uint8Array): Uint8Array {
  assert(format.magic.length === 8, 'a magic must have 8 characters');
  const bytes = concatBytes([new Uint8Array(envelopeBytes), body]);
  const view = toDataView(bytes);
  bytes.set(utf8(format.magic), 0);
  view.setUint32(8, format.version, true);
  view.setUint32(12, body.length, true);
  view.setUint32(16, computeChecksum(bytes, body), true);
  return bytes;
}

function computeChecksum(bytes: Uint8Array, body: Uint8Array): number {
  const head = crc32(bytes.subarray(0, 16));
  // For empty input, `crc32` may ignore its initial value and return 0.
  return body.length === 0 ? head : crc32(body, head);
}

export const readChecksum = (wrapped: Uint8Array): number =>
  toDataView(wrapped).getUint32(16, true);

/** Decodes the envelope at the start of `bytes`, or returns a description of the corruption. */
export function unwrapEnvelope(
  format: EnvelopeFormat,
  bytes: Uint8Array,
): UnwrappedEnvelope | string {
  if (bytes.length < envelopeBytes) return `${bytes.length} bytes`;
  const view = toDataView(bytes);
  const magic = decodeUtf8(bytes.subarray(0, 8));
  if (magic !== format.magic) {
    return `"${magic.replace(/[^ -~]/g, '.')}" instead of "${format.magic}"`;
  }
  const length = view.getUint32(12, true);
  if (envelopeBytes + length > bytes.length) return `a length of ${length}, beyond the end`;
  const body = bytes.subarray(envelopeBytes, envelopeBytes + length);
  const checksum = readChecksum(bytes);
  const expected = computeChecksum(bytes, body);
  if (checksum !== expected) return `checksum ${checksum} over bytes that give ${expected}`;
  const version = view.getUint32(8, true);
  if (version !== format.version) return describeUnknownVersion(version);
  return { body, checksum, totalBytes: envelopeBytes + length };
}

/**
 * Reads a file that consists of one envelope. Returns its body, a description of the corruption, or
 * `null` if the file does not exist.
 */
export async function readWrapped(
  disk: Disk,
  path: string,
  format: EnvelopeFormat,
): Promise<Uint8Array | string | null> {
  const contents = await tryRead(async () => {
    const file = await disk.open(path, 'read');
    return file && withFile(file, async () => file.read(0, await file.size()));
  });
  if (contents === null || contents === unreadable) return contents;
  const unwrapped = unwrapEnvelope(format, contents);
  return typeof unwrapped === 'string' ? unwrapped : unwrapped.body;
}

export const writeWrapped = (
  disk: Disk,
  path: string,
  format: EnvelopeFormat,
  body: Uint8Array,
): Promise<void> => writeAtomically(disk, path, wrapInEnvelope(format, body));
