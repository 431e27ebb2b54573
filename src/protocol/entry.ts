import type { Membership } from '../base/index.ts';
import { noBytes } from '../base/index.ts';
import type { Entry, EntryPayload, SnapshotMeta } from '../core/raft/index.ts';
import { clusterTime, decode, fields, logIndex, position, term } from './binary.ts';
import { decodeMembership, encodeMembership } from './membership.ts';
import { Reader } from './reader.ts';
import { encode, type Writer, writeU32At, writeU64At } from './writer.ts';

/*
 * The encoding of a log entry, little-endian. The 32-byte header preserves 8-byte alignment.
 *
 *   0  u8   format version, 1
 *   1  u8   kind: 0 noop, 1 command, 2 membership
 *   2  u16  0
 *   4  u32  length of the payload
 *   8  u64  index
 *  16  u64  term
 *  24  u64  time
 *  32       payload: empty, an encoded command or an encoded membership
 */
const formatVersion = 1;
const kinds = { noop: 0, command: 1, membership: 2 } as const satisfies Record<
  Entry['kind'],
  number
>;

export const entryHeaderBytes = 32;

/** Returns the encoded length of the entry at `at`, or `Infinity` if its header is incomplete. */
export function entryLengthAt(bytes: Uint8Array, at: number): number {
  if (at + entryHeaderBytes > bytes.length) return Infinity;
  return entryHeaderBytes + new DataView(bytes.buffer, bytes.byteOffset + at).getUint32(4, true);
}

/** Returns the length of `encodeEntry(entry)`. */
export const encodedEntryLength = (entry: EntryPayload): number =>
  entryHeaderBytes + (entry.kind === 'command' ? entry.bytes : encodePayload(entry)).length;

/** Encodes an entry into a new buffer. */
export function encodeEntry(entry: Entry): Uint8Array {
  const bytes = new Uint8Array(encodedEntryLength(entry));
  putEntry(bytes, 0, entry);
  return bytes;
}

export function putEntry(into: Uint8Array, at: number, entry: Entry): void {
  const payload = encodePayload(entry);
  putEntryHeader(into, at, entry, payload.length);
  into.set(payload, at + entryHeaderBytes);
}

/**
 * Writes an entry's header. Entries are held in memory without it, because re-encoding the header
 * costs less than storing the bytes twice.
 */
export function putEntryHeader(
  into: Uint8Array,
  at: number,
  { kind, index, term: ofTerm, time }: Entry,
  payloadLength: number,
): void {
  writeU32At(into, at, formatVersion | (kinds[kind] << 8));
  writeU32At(into, at + 4, payloadLength);
  writeU64At(into, at + 8, index);
  writeU64At(into, at + 16, ofTerm);
  writeU64At(into, at + 24, time);
}

/**
 * Returns the bytes that follow the header. A command's bytes are not copied and must not be
 * modified.
 */
export function encodePayload(entry: EntryPayload): Uint8Array {
  switch (entry.kind) {
    case 'noop':
      return noBytes;
    case 'command':
      return entry.bytes;
    case 'membership':
      return encodeMembership(entry.membership);
  }
}

/**
 * Decodes an entry. A command is a view of `bytes`, so the entry keeps the underlying buffer alive.
 *
 * @throws ERR_BAD_FRAME unless `bytes` contains exactly one entry.
 */
export const decodeEntry = (bytes: Uint8Array): Entry =>
  readEntry(new Reader(bytes, 'an entry'), bytes.length);

/** Like `decodeEntry`, for the next `length` bytes of `reader`. */
export function readEntry(reader: Reader, length: number): Entry {
  const at = reader.offset;
  reader.expectFormat(formatVersion);
  const kind = reader.u8();
  if (reader.u16() !== 0) reader.fail('bytes 2 and 3 are not zero', at + 2);
  const payloadLength = reader.u32();
  const index = logIndex.read(reader);
  const entryTerm = term.read(reader);
  const time = clusterTime.read(reader);
  const left = length - entryHeaderBytes;
  if (left !== payloadLength) {
    reader.fail(`the payload has ${left} bytes, but the header declares ${payloadLength}`, at + 4);
  }
  const bytes = reader.take(left);
  switch (kind) {
    case kinds.command:
      return { index, term: entryTerm, time, kind: 'command', bytes };
    case kinds.noop:
      if (left > 0) reader.fail(`${left} trailing bytes`, at + entryHeaderBytes);
      return { index, term: entryTerm, time, kind: 'noop' };
    case kinds.membership:
      return {
        index,
        term: entryTerm,
        time,
        kind: 'membership',
        membership: decodeMembership(bytes),
      };
    default:
      return reader.fail(`unknown kind ${kind}`, at + 1);
  }
}

/** Snapshot metadata. It follows a u8 format version of 1. */
const snapshotMeta = fields({
  index: logIndex,
  term,
  time: clusterTime,
  membershipAt: position,
  membership: {
    write: (to: Writer, value: Membership) => to.writeBytes(encodeMembership(value)),
    read: (from: Reader) => decodeMembership(from.rest()),
  },
});

export const encodeSnapshotMeta = (meta: SnapshotMeta): Uint8Array =>
  encode((to) => snapshotMeta.write(to, meta, formatVersion));

/** @throws ERR_BAD_FRAME unless `bytes` contains exactly one metadata record. */
export const decodeSnapshotMeta = (bytes: Uint8Array): SnapshotMeta =>
  decode(bytes, 'snapshot metadata', (from) => {
    from.expectFormat(formatVersion);
    return snapshotMeta.read(from);
  });
