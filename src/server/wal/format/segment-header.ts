// Encodes the start of a segment file: the header with its owner and log position, and the ring
// buffer that records recent syncs.
import { crc32 } from 'node:zlib';
import {
  assert,
  concatBytes,
  type Lineage,
  type LogIndex,
  logIndex,
  type NodeId,
  term,
} from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { ReadableFile } from '../../../io/interfaces/index.ts';
import { Reader } from '../../../protocol/index.ts';
import { encodeLineage, readLineage } from '../identity.ts';
import { unwrapEnvelope, wrapInEnvelope } from './envelope.ts';
import {
  encodePosition,
  encodeText,
  encodeU32,
  encodeU64,
  readNodeId,
  readU64,
  toDataView,
  writeU64,
} from './fields.ts';
import {
  headerBytes,
  headerCopyOffsets,
  nextMarkerBytes,
  nextMarkerOffset,
  ringSlotBytes,
  ringSlotOffset,
  ringSlots,
} from './layout.ts';

export type SegmentHeader = {
  readonly nodeId: NodeId;
  /** `null` in segments created before the node knew its cluster. */
  readonly lineage: Lineage | null;
  /** Segments are numbered consecutively from 1. */
  readonly segmentNumber: number;
  /** The last log position before this segment. */
  readonly previousPosition: Position;
  /** The latest snapshot that the log was restarted from. Has index 0 if there was no restart. */
  readonly restartPosition: Position;
  /** The number and final checksum of the preceding sync. Both are 0 at the start of the log. */
  readonly previousSyncNumber: number;
  readonly previousChecksum: number;
};

/**
 * Version 1: node id, lineage, number, previous index and term, base index and term, previous sync,
 * previous checksum.
 */
const format = { magic: 'dzr-wlog', version: 1 };

/**
 * Encodes the header block, which has two copies of the header. The envelope's checksum seeds all
 * other checksums in the segment.
 */
export function encodeHeader(header: SegmentHeader): Uint8Array {
  const fields = [
    encodeText(header.nodeId),
    encodeLineage(header.lineage),
    encodeU64(header.segmentNumber),
    encodePosition(header.previousPosition),
    encodePosition(header.restartPosition),
    encodeU64(header.previousSyncNumber),
    encodeU32(header.previousChecksum),
  ];
  const wrapped = wrapInEnvelope(format, concatBytes(fields));
  assert(
    headerCopyOffsets[1] + wrapped.length <= nextMarkerOffset,
    'both copies of the header must fit in the block',
  );
  const block = new Uint8Array(headerBytes);
  for (const at of headerCopyOffsets) block.set(wrapped, at);
  return block;
}

/**
 * Returns the header and checksum seed from an intact copy, or a description of the corruption if
 * there is none.
 */
export function decodeHeader(
  block: Uint8Array,
): { readonly header: SegmentHeader; readonly checksumSeed: number } | string {
  const [first, second] = headerCopyOffsets.map((at) => unwrapEnvelope(format, block.subarray(at)));
  const unwrapped = typeof first === 'string' && typeof second !== 'string' ? second : first;
  if (unwrapped === undefined || typeof unwrapped === 'string') return unwrapped ?? '';
  const reader = new Reader(unwrapped.body, 'the header of a segment');
  const header = {
    nodeId: readNodeId(reader),
    lineage: readLineage(reader),
    segmentNumber: reader.u64(),
    previousPosition: readPosition(reader),
    restartPosition: readPosition(reader),
    previousSyncNumber: reader.u64(),
    previousChecksum: reader.u32(),
  };
  return { header, checksumSeed: unwrapped.checksum };
}

/**
 * The format of the next-segment marker. A segment durably names its successor before the successor
 * receives any entries, so that a missing last segment can be detected. Without the marker, the log
 * would simply appear to end earlier.
 */
const nextFormat = { magic: 'dzr-next', version: 1 };

export type NextSegmentMarker = {
  readonly segmentNumber: number;
  /**
   * The lowest index at which the log ended while this segment was active, which tells readers how
   * far back its truncations reach. `null` if the log was restarted in this segment, or if an
   * earlier release omitted the field.
   */
  readonly lowestEndIndex: LogIndex | null;
};

/** Encodes the next-segment marker. `null` clears it. */
export function encodeNextMarker(next: NextSegmentMarker | null): Uint8Array {
  const bytes = new Uint8Array(nextMarkerBytes);
  if (next === null) return bytes;
  const { segmentNumber, lowestEndIndex } = next;
  bytes.set(
    wrapInEnvelope(
      nextFormat,
      concatBytes([segmentNumber, lowestEndIndex].filter((value) => value !== null).map(encodeU64)),
    ),
  );
  return bytes;
}

/** Decodes the next-segment marker. Returns `null` if it is absent or unreadable. */
export function decodeNextMarker(block: Uint8Array): NextSegmentMarker | null {
  const unwrapped = unwrapEnvelope(
    nextFormat,
    block.subarray(nextMarkerOffset, nextMarkerOffset + nextMarkerBytes),
  );
  if (typeof unwrapped === 'string') return null;
  const view = toDataView(unwrapped.body);
  if (view.byteLength < 8 || !areSafe(view, Math.min(2, view.byteLength >> 3))) return null;
  const lowestEndIndex = unwrapped.body.length < 16 ? null : logIndex(readU64(view, 8));
  return { segmentNumber: readU64(view, 0), lowestEndIndex };
}

/** Returns true if the first `count` 8-byte numbers are safe integers. */
const areSafe = (view: DataView, count: number): boolean =>
  Array.from({ length: count }, (_, i) => readU64(view, 8 * i)).every(Number.isSafeInteger);

const readPosition = (reader: Reader): Position => ({
  index: logIndex(reader.u64()),
  term: term(reader.u64()),
});

/**
 * One slot in a segment's ring buffer of recent syncs. It records the last log position after a
 * sync, and is written in that sync but to a sector far from the records. If the records are
 * unreadable, the slot still shows that they were written.
 */
export type SyncRingEntry = {
  readonly syncNumber: number;
  readonly lastPosition: Position;
  /** The offset at which the sync's records end. */
  readonly endOffset: number;
  readonly checksum: number;
  /** An entry that was already durable, and known to be committed. */
  readonly committed?: Position;
  /** True if it was read from the next sync's slot, where `DiskLog.recordCommit` writes it. */
  readonly isCopy?: true;
};

const ringEntryBytes = 40;

/** A slot with its optional second part, which older releases neither write nor read. */
const ringEntryWithCommitBytes = 60;

/** Encodes slots into one buffer. Creating its views would take longer than the encoding. */
export class RingEntryEncoder {
  readonly #slot = new Uint8Array(new ArrayBuffer(ringEntryWithCommitBytes));
  readonly #view = toDataView(this.#slot);
  readonly #fields = this.#slot.subarray(0, 36);
  readonly #commitFields = this.#slot.subarray(40, 56);

  /** The result is valid until the next call. */
  encode(entry: SyncRingEntry, seed: number, committed: Position | null = null): Uint8Array {
    const view = this.#view;
    writeU64(view, 0, entry.syncNumber);
    writeU64(view, 8, entry.lastPosition.index);
    writeU64(view, 16, entry.lastPosition.term);
    writeU64(view, 24, entry.endOffset);
    view.setUint32(32, entry.checksum, true);
    const checksum = crc32(this.#fields, seed);
    view.setUint32(36, checksum, true);
    if (committed === null) return this.#slot.subarray(0, ringEntryBytes);
    writeU64(view, 40, committed.index);
    writeU64(view, 48, committed.term);
    view.setUint32(56, crc32(this.#commitFields, checksum), true);
    return this.#slot;
  }
}

/** Continues the first part's checksum, so that it does not match after only that part was replaced. */
const computeCommitChecksum = (slot: Uint8Array, seed: number): number =>
  crc32(slot.subarray(40, 56), crc32(slot.subarray(0, 36), seed));

function decodeRingCommit(slot: Uint8Array, seed: number): Position | null {
  if (slot.length < ringEntryWithCommitBytes) return null;
  const view = toDataView(slot.subarray(ringEntryBytes));
  if (view.getUint32(16, true) !== computeCommitChecksum(slot, seed) || !areSafe(view, 2))
    return null;
  return { index: logIndex(readU64(view, 0)), term: term(readU64(view, 8)) };
}

/** Returns the intact slots of the segment's ring of recent syncs, ignoring corrupt ones. */
export async function readSyncRing(
  file: ReadableFile,
  seed: number,
): Promise<readonly SyncRingEntry[]> {
  const bytes = await file.read(headerBytes, ringSlots * ringSlotBytes);
  const entries: SyncRingEntry[] = [];
  for (let at = 0; at + ringEntryBytes <= bytes.length; at += ringSlotBytes) {
    const slot = bytes.subarray(at, at + ringEntryWithCommitBytes);
    const view = toDataView(slot);
    if (view.getUint32(36, true) !== crc32(slot.subarray(0, 36), seed)) continue;
    if (!areSafe(view, 4)) continue;
    const committed = decodeRingCommit(slot, seed);
    const syncNumber = readU64(view, 0);
    entries.push({
      ...(committed !== null && { committed }),
      ...(headerBytes + at === ringSlotOffset(syncNumber + 1) && { isCopy: true }),
      syncNumber,
      lastPosition: { index: logIndex(readU64(view, 8)), term: term(readU64(view, 16)) },
      endOffset: readU64(view, 24),
      checksum: view.getUint32(32, true),
    });
  }
  return entries;
}
