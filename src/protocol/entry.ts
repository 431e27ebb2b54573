import type { Membership } from '../base/index.ts';
import { noBytes } from '../base/index.ts';
import type { Entry, EntryPayload, SnapshotMeta } from '../core/raft/index.ts';
import { clusterTime, decode, fields, logIndex, position, term } from './binary.ts';
import { decodeMembership, encodeMembership } from './membership.ts';
import { Reader } from './reader.ts';
import { encode, putWhole, putWord, type Writer } from './writer.ts';

/*
 * An entry in bytes, little-endian. The header is 32 bytes, so a record that is aligned to 8 stays so.
 *
 *   0  u8   1, the form's version
 *   1  u8   kind: 0 noop, 1 command, 2 membership
 *   2  u16  0
 *   4  u32  length of the payload
 *   8  u64  index
 *  16  u64  term
 *  24  u64  time
 *  32       payload: nothing, the command's bytes, the membership's bytes
 */
const formVersion = 1;
const kinds = { noop: 0, command: 1, membership: 2 } as const satisfies Record<
  Entry['kind'],
  number
>;

/** Bytes of an entry before its payload. */
export const entryHeaderBytes = 32;

/** How long the entry is that begins at `at`, by its header; without a whole one no bytes are enough. */
export function entryLengthAt(bytes: Uint8Array, at: number): number {
  if (at + entryHeaderBytes > bytes.length) return Infinity;
  return entryHeaderBytes + new DataView(bytes.buffer, bytes.byteOffset + at).getUint32(4, true);
}

/** How long `encodeEntry(entry)` is. */
export const encodedEntryLength = (entry: EntryPayload): number =>
  entryHeaderBytes + (entry.kind === 'command' ? entry.bytes : payloadOf(entry)).length;

/** The entry's bytes, fresh. */
export function encodeEntry(entry: Entry): Uint8Array {
  const bytes = new Uint8Array(encodedEntryLength(entry));
  putEntry(bytes, 0, entry);
  return bytes;
}

export function putEntry(into: Uint8Array, at: number, entry: Entry): void {
  const payload = payloadOf(entry);
  putEntryHeader(into, at, entry, payload.length);
  into.set(payload, at + entryHeaderBytes);
}

/**
 * Writes all but the payload. Entries are kept without a header: what is written again each time costs
 * less than bytes that are kept twice.
 */
export function putEntryHeader(
  into: Uint8Array,
  at: number,
  { kind, index, term: ofTerm, time }: Entry,
  payloadLength: number,
): void {
  putWord(into, at, formVersion | (kinds[kind] << 8));
  putWord(into, at + 4, payloadLength);
  putWhole(into, at + 8, index);
  putWhole(into, at + 16, ofTerm);
  putWhole(into, at + 24, time);
}

/** What stands after the header. A command's own bytes: nobody may write into them. */
export function payloadOf(entry: EntryPayload): Uint8Array {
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
 * The entry that `bytes` are, whole and exactly. A command is a view of them, so whoever keeps the entry
 * keeps the buffer behind `bytes`.
 *
 * @throws ERR_BAD_FRAME when they are not one.
 */
export const decodeEntry = (bytes: Uint8Array): Entry =>
  takeEntry(new Reader(bytes, 'an entry'), bytes.length);

/** The same for the next `length` bytes of `reader`. */
export function takeEntry(reader: Reader, length: number): Entry {
  const at = reader.at;
  reader.form(formVersion);
  const kind = reader.u8();
  if (reader.u16() !== 0) reader.fail('bytes 2 and 3 are not zero', at + 2);
  const payloadLength = reader.u32();
  const index = logIndex.read(reader);
  const entryTerm = term.read(reader);
  const time = clusterTime.read(reader);
  const left = length - entryHeaderBytes;
  if (left !== payloadLength) {
    reader.fail(`the payload has ${left} bytes, its header says ${payloadLength}`, at + 4);
  }
  const bytes = reader.take(left);
  switch (kind) {
    case kinds.command:
      return { index, term: entryTerm, time, kind: 'command', bytes };
    case kinds.noop:
      if (left > 0) reader.fail(`${left} bytes too many`, at + entryHeaderBytes);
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
      return reader.fail(`kind ${kind} is not known`, at + 1);
  }
}

/** What a snapshot stands for, behind u8 1. */
const snapshotMeta = fields({
  index: logIndex,
  term,
  time: clusterTime,
  membershipAt: position,
  membership: {
    write: (to: Writer, value: Membership) => to.raw(encodeMembership(value)),
    read: (from: Reader) => decodeMembership(from.rest()),
  },
});

export const encodeSnapshotMeta = (meta: SnapshotMeta): Uint8Array =>
  encode((to) => snapshotMeta.write(to, meta, formVersion));

/** @throws ERR_BAD_FRAME when `bytes` are not exactly one. */
export const decodeSnapshotMeta = (bytes: Uint8Array): SnapshotMeta =>
  decode(bytes, 'a snapshot meta', (from) => {
    from.form(formVersion);
    return snapshotMeta.read(from);
  });
