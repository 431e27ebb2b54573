/*
 * The layout of a log record in segment format version 1. Records are little-endian and aligned to
 * 8 bytes.
 *
 *    0  u32  checksum of bytes 4 to 40 and the body, seeded from the segment's header
 *    4  u32  checksum of the previous record, which chains the records together
 *    8  u32  length of the body
 *   12  u8   kind, followed by three zero bytes
 *   16  u64  term
 *   24  u64  index
 *   32  u64  number of the sync that wrote the record
 *   40       body, padded with zeros to a multiple of 8
 *
 * A record is valid only if all later records of its sync, including the commit record, are
 * readable.
 */
import { assert } from '../../../base/index.ts';
import { readU64, writeU64 } from './fields.ts';

/** One log entry. The body is the encoded entry. */
export const entryKind = 1;
/**
 * Discards the entries from `index` onwards. `term` is the term of the preceding entry. No body.
 */
export const truncateKind = 2;
/** Discards all earlier entries and continues after the snapshot at (index, term). No body. */
export const restartKind = 3;
/**
 * Ends the group of records that one sync wrote. (index, term) is the last log position after that
 * sync. No body.
 */
export const commitKind = 4;

export const recordHeaderBytes = 40;

export type RecordHeader = {
  readonly kind: number;
  readonly term: number;
  readonly index: number;
};

/** Avoids bit operations, because a length read from a corrupt record may exceed 31 bits. */
export const alignedLength = (length: number): number => Math.ceil(length / 8) * 8;
/** Returns the size of a record in its segment. */
export const recordBytes = (bodyLength: number): number =>
  recordHeaderBytes + alignedLength(bodyLength);

/** Writes the record header except for the checksum, which depends on the body. */
export function writeRecordHeader(
  view: DataView,
  at: number,
  head: RecordHeader,
  bodyLength: number,
  sync: number,
  previous: number,
): void {
  assert(at % 8 === 0, 'records must be aligned to 8 bytes');
  view.setUint32(at + 4, previous, true);
  view.setUint32(at + 8, bodyLength, true);
  view.setUint32(at + 12, head.kind, true);
  writeU64(view, at + 16, head.term);
  writeU64(view, at + 24, head.index);
  writeU64(view, at + 32, sync);
}

/** Returns true if the header at `at` is all zeros, meaning that no record was written there. */
export function isBlankHeader(view: DataView, at: number): boolean {
  for (let i = at; i < at + recordHeaderBytes; i += 4)
    if (view.getUint32(i, true) !== 0) return false;
  return true;
}

/**
 * Returns true if the bytes are a plausible record header. The caller must still verify the
 * checksum.
 */
export function isPlausibleHeader(view: DataView, at: number, spaceLeft: number): boolean {
  const kind = view.getUint32(at + 12, true);
  return (
    kind >= entryKind &&
    kind <= commitKind &&
    recordBytes(view.getUint32(at + 8, true)) <= spaceLeft &&
    Number.isSafeInteger(readU64(view, at + 16)) &&
    Number.isSafeInteger(readU64(view, at + 24)) &&
    Number.isSafeInteger(readU64(view, at + 32))
  );
}
