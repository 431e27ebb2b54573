// The local form of a snapshot, in which a record may refer to its value instead of containing it.
//
// Its first byte is `localSnapshotFormat`. A flag in a record's length prefix marks a reference. It
// precedes the record's usual fields and has four 32-bit numbers: the value file, and the value's
// offset, length and checksum. With a second flag the file's digest follows. Appending the value to
// the other fields gives the record of the portable format.
import { readUint32LE } from '../../../base/index.ts';
import type { StoredFile, ValueLocation } from '../storage/stored.ts';
import type { Digest } from '../types.ts';
import type { ByteWriter } from './bytes.ts';

/** The local form of format 3. */
export const localSnapshotFormat = 4;

const referenceFlag = 2 ** 31;
const digestFlag = 2 ** 30;
export const referenceBytes = 16;
const digestBytes = 16;

export type ValueReference = ValueLocation & { readonly fileNumber: number };

/** Returns the length of a record, given its prefix. */
export const recordLength = (prefix: number): number => prefix & (digestFlag - 1);

/** Returns the bytes that precede a record's usual fields, which are 0 if it has no reference. */
export function referenceLength(prefix: number): number {
  if (prefix < referenceFlag) return 0;
  return prefix & digestFlag ? referenceBytes + digestBytes : referenceBytes;
}

export const readReference = (bytes: Uint8Array, at: number): ValueReference => ({
  fileNumber: readUint32LE(bytes, at) | 0,
  offset: readUint32LE(bytes, at + 4) | 0,
  length: readUint32LE(bytes, at + 8) | 0,
  checksum: readUint32LE(bytes, at + 12) | 0,
});

/** Reads the digest that follows the reference at `at`. */
export const readReferenceDigest = (bytes: Uint8Array, at: number): Digest => ({
  a: readUint32LE(bytes, at + 16) | 0,
  b: readUint32LE(bytes, at + 20) | 0,
  c: readUint32LE(bytes, at + 24) | 0,
  d: readUint32LE(bytes, at + 28) | 0,
});

/** Writes the reference to a file's copy on disk. @returns the flags to pass to `endRecord`. */
export function writeReference(
  writer: ByteWriter,
  file: StoredFile,
  digest: Digest | null,
): number {
  writer.int32(file.source?.number ?? 0);
  writer.int32(file.offset);
  writer.int32(file.length);
  writer.int32(file.checksum);
  if (digest === null) return referenceFlag;
  writer.int32(digest.a);
  writer.int32(digest.b);
  writer.int32(digest.c);
  writer.int32(digest.d);
  return referenceFlag + digestFlag;
}

/** Decides how the encoder writes a value: returns true if it is on disk, and false to include it. */
export type ValuePlacer = (file: StoredFile, path: string) => boolean;

/** What the decoder needs to keep values on disk. */
export type DecoderValues = {
  /** Gives `file` the copy on disk that a local snapshot refers to. */
  readonly attach: (file: StoredFile, reference: ValueReference) => void;
  /** Returns true if a value that the snapshot contains should move to the disk. */
  readonly shouldAdopt: (path: string, length: number) => boolean;
  readonly adopt: (file: StoredFile) => void;
};
