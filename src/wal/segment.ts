// The head of a segment: who it belongs to, where it stands in the log, and the ring.
import { crc32 } from 'node:zlib';
import {
  assert,
  joined,
  type Lineage,
  type LogIndex,
  logIndex,
  type NodeId,
  term,
} from '../base/index.ts';
import type { ReadableFile } from '../ports/index.ts';
import { Reader } from '../protocol/index.ts';
import type { Position } from '../raft/index.ts';
import { unwrap, wrap } from './envelope.ts';
import { position, putWhole, readNodeId, text, u32, viewOf, whole, wholeAt } from './fields.ts';
import { lineageFields, readLineage } from './identity.ts';
import {
  headerBytes,
  headerCopyAt,
  nextAt,
  nextBytes,
  ringSlotBytes,
  ringSlots,
} from './layout.ts';

export type SegmentHeader = {
  readonly nodeId: NodeId;
  /** `null` in segments begun before the node knew its cluster. */
  readonly lineage: Lineage | null;
  /** Consecutive from 1. */
  readonly number: number;
  /** The end of the log when this segment began; its first entry is at the next index. */
  readonly previous: Position;
  /** The newest snapshot the log was restarted from; index 0 if it never was. */
  readonly base: Position;
  /** Number and last record's checksum of the sync before; 0 and 0 at the log's beginning. */
  readonly previousSync: number;
  readonly previousChecksum: number;
};

/**
 * Version 1: node id, lineage, number, previous index and term, base index and term, previous sync,
 * previous checksum.
 */
const format = { magic: 'dzr-wlog', version: 1 };

/** The header block, with the header twice. The checksum of its envelope seeds all others in the segment. */
export function encodeHeader(header: SegmentHeader): Uint8Array {
  const fields = [
    text(header.nodeId),
    lineageFields(header.lineage),
    whole(header.number),
    position(header.previous),
    position(header.base),
    whole(header.previousSync),
    u32(header.previousChecksum),
  ];
  const wrapped = wrap(format, joined(fields));
  assert(headerCopyAt[1] + wrapped.length <= nextAt, 'both copies of a header fit');
  const block = new Uint8Array(headerBytes);
  for (const at of headerCopyAt) block.set(wrapped, at);
  return block;
}

/** The header, from the copy that is good, and the seed; or in words what is wrong with both. */
export function decodeHeader(
  block: Uint8Array,
): { readonly header: SegmentHeader; readonly seed: number } | string {
  const [first, second] = headerCopyAt.map((at) => unwrap(format, block.subarray(at)));
  const found = typeof first === 'string' && typeof second !== 'string' ? second : first;
  if (found === undefined || typeof found === 'string') return found ?? '';
  const reader = new Reader(found.body, 'the header of a segment');
  const header = {
    nodeId: readNodeId(reader),
    lineage: readLineage(reader),
    number: reader.whole(),
    previous: readPosition(reader),
    base: readPosition(reader),
    previousSync: reader.whole(),
    previousChecksum: reader.u32(),
  };
  return { header, seed: found.checksum };
}

/**
 * A segment names the next one, durably, before that one holds anything promised. So a last segment that
 * names another shows that it is missing: a lost name would else look like a log that ends here.
 */
const nextFormat = { magic: 'dzr-next', version: 1 };

export type Next = {
  readonly number: number;
  /**
   * The lowest end of the log while this segment was written to: what readers have to know of the truncations in it.
   * `null`: the log began anew meanwhile, or an earlier build wrote this, which left it out.
   */
  readonly lowest: LogIndex | null;
};

/** `null`: there is none. */
export function encodeNext(next: Next | null): Uint8Array {
  const bytes = new Uint8Array(nextBytes);
  if (next === null) return bytes;
  const { number, lowest } = next;
  bytes.set(wrap(nextFormat, joined([number, lowest].filter((one) => one !== null).map(whole))));
  return bytes;
}

/** The segment that was begun after this one; `null`: none, as far as can be read. */
export function decodeNext(block: Uint8Array): Next | null {
  const found = unwrap(nextFormat, block.subarray(nextAt, nextAt + nextBytes));
  if (typeof found === 'string') return null;
  const view = viewOf(found.body);
  if (view.byteLength < 8 || !areSafe(view, Math.min(2, view.byteLength >> 3))) return null;
  const lowest = found.body.length < 16 ? null : logIndex(wholeAt(view, 8));
  return { number: wholeAt(view, 0), lowest };
}

/** Returns true if the first `count` 8-byte numbers are safe integers. */
const areSafe = (view: DataView, count: number): boolean =>
  Array.from({ length: count }, (_, i) => wholeAt(view, 8 * i)).every(Number.isSafeInteger);

const readPosition = (reader: Reader): Position => ({
  index: logIndex(reader.whole()),
  term: term(reader.whole()),
});

/**
 * One slot of the ring: the end of the log after one sync, in the same sync but in a sector far from
 * the records. If the records cannot be read and the slot can, they were written once.
 */
export type RingEntry = {
  readonly sync: number;
  readonly last: Position;
  /** Where the sync's bytes end. */
  readonly end: number;
  readonly checksum: number;
};

export const ringEntryBytes = 40;

export function encodeRingEntry(into: Uint8Array, entry: RingEntry, seed: number): void {
  const view = viewOf(into);
  putWhole(view, 0, entry.sync);
  putWhole(view, 8, entry.last.index);
  putWhole(view, 16, entry.last.term);
  putWhole(view, 24, entry.end);
  view.setUint32(32, entry.checksum, true);
  view.setUint32(36, crc32(into.subarray(0, 36), seed), true);
}

/** Every slot that can be read. One that cannot is no evidence of anything. */
export async function readRing(file: ReadableFile, seed: number): Promise<readonly RingEntry[]> {
  const bytes = await file.read(headerBytes, ringSlots * ringSlotBytes);
  const entries: RingEntry[] = [];
  for (let at = 0; at + ringEntryBytes <= bytes.length; at += ringSlotBytes) {
    const slot = bytes.subarray(at, at + ringEntryBytes);
    const view = viewOf(slot);
    if (view.getUint32(36, true) !== crc32(slot.subarray(0, 36), seed)) continue;
    if (!areSafe(view, 4)) continue;
    entries.push({
      sync: wholeAt(view, 0),
      last: { index: logIndex(wholeAt(view, 8)), term: term(wholeAt(view, 16)) },
      end: wholeAt(view, 24),
      checksum: view.getUint32(32, true),
    });
  }
  return entries;
}
