/*
 * A snapshot file, version 1:
 *
 *   header    node id, chunk size, meta
 *   chunks    each has `chunkBytes` of the body (the last may have fewer) and a u32 checksum,
 *             seeded with the header's checksum xor the chunk number
 *   trailer   body length, a flag that is set if the log contained the snapshot's position
 *             when it was finished, and the header's checksum
 *
 * The header and trailer are wrapped in envelopes. The trailer is written last, so a file with a
 * valid trailer is complete.
 */

import { crc32 } from 'node:zlib';
import type { NodeId } from '../../../base/index.ts';
import { concatBytes } from '../../../base/index.ts';
import type { SnapshotMeta } from '../../../core/raft/index.ts';
import type { ReadableFile } from '../../../io/interfaces/index.ts';
import { decodeSnapshotMeta, encodeSnapshotMeta, Reader } from '../../../protocol/index.ts';
import { corruptError, decodeVerified } from '../recovery/corrupt.ts';
import { envelopeBytes, unwrapEnvelope, wrapInEnvelope } from './envelope.ts';
import { encodeFlag, encodeText, encodeU32, encodeU64, toDataView } from './fields.ts';

const headerFormat = { magic: 'dzr-snap', version: 1 };
const trailerFormat = { magic: 'dzr-sEND', version: 1 };

/** Each chunk has its own checksum, so corruption is located with this granularity. */
export const chunkBytes = 256 * 1024;
const chunkChecksumBytes = 4;
const trailerBytes = envelopeBytes + 13;
/** The limit for reading the header. Real headers are far smaller. */
const headerBytesMax = 1024 * 1024;

export type SnapshotLayout = {
  /** The node that wrote it. */
  readonly nodeId: string;
  readonly meta: SnapshotMeta;
  readonly chunkBytes: number;
  readonly headerBytes: number;
  readonly checksumSeed: number;
  readonly bodyBytes: number;
  /**
   * True if the log contained the snapshot's position when the snapshot was finished. Otherwise the
   * snapshot is valid only once the log has been restarted from it.
   */
  readonly isConfirmedByLog: boolean;
};

export function encodeSnapshotHeader(nodeId: NodeId, meta: SnapshotMeta): Uint8Array {
  const bytes = encodeSnapshotMeta(meta);
  const fields = [encodeText(nodeId), encodeU32(chunkBytes), encodeU32(bytes.length), bytes];
  return wrapInEnvelope(headerFormat, concatBytes(fields));
}

export const encodeSnapshotTrailer = (
  bodyBytes: number,
  confirmed: boolean,
  seed: number,
): Uint8Array =>
  wrapInEnvelope(
    trailerFormat,
    concatBytes([encodeU64(bodyBytes), encodeFlag(confirmed), encodeU32(seed)]),
  );

/** Returns the stored size of a body, including the chunk checksums. */
const storedBytes = (bodyBytes: number, chunk: number): number =>
  bodyBytes + Math.ceil(bodyBytes / chunk) * chunkChecksumBytes;

/**
 * Reads the header and trailer, and verifies them against each other and the file size.
 *
 * @throws ERR_DISK_CORRUPT
 */
export async function readLayout(file: ReadableFile, path: string): Promise<SnapshotLayout> {
  const damaged = (offset: number, expected: string, found: string) =>
    corruptError({ file: path, offset, expected, found });
  const size = await file.size();
  const header = unwrapEnvelope(headerFormat, await file.read(0, Math.min(size, headerBytesMax)));
  if (typeof header === 'string') throw damaged(0, 'the header of a snapshot', header);
  const trailerAt = Math.max(0, size - trailerBytes);
  const trailer = unwrapEnvelope(trailerFormat, await file.read(trailerAt, trailerBytes));
  if (typeof trailer === 'string') throw damaged(trailerAt, 'the end of a snapshot', trailer);
  const { nodeId, piece, meta } = decodeVerified(path, () => {
    const front = new Reader(header.body, path);
    const fields = { nodeId: front.text(), piece: front.u32() };
    return { ...fields, meta: decodeSnapshotMeta(front.bytesWithU32Length().slice()) };
  });
  const {
    bodyBytes,
    confirmed: isConfirmedByLog,
    headerSum,
  } = decodeVerified(path, () => {
    const back = new Reader(trailer.body, path);
    return { bodyBytes: back.u64(), confirmed: back.flag(), headerSum: back.u32() };
  });
  const checksumSeed = header.checksum;
  if (
    headerSum !== checksumSeed ||
    header.totalBytes + storedBytes(bodyBytes, piece) !== trailerAt
  ) {
    throw damaged(trailerAt, 'the end of this snapshot', 'the end of a different snapshot');
  }
  const headerBytes = header.totalBytes;
  return {
    nodeId,
    meta,
    chunkBytes: piece,
    headerBytes,
    checksumSeed,
    bodyBytes,
    isConfirmedByLog,
  };
}

/** @throws ERR_DISK_CORRUPT if the chunk is truncated or its checksum is wrong. */
export async function readChunk(
  file: ReadableFile,
  path: string,
  layout: SnapshotLayout,
  number: number,
): Promise<Uint8Array> {
  const offset = layout.headerBytes + number * (layout.chunkBytes + chunkChecksumBytes);
  const length = Math.min(layout.chunkBytes, layout.bodyBytes - number * layout.chunkBytes);
  const stored = await file.read(offset, length + chunkChecksumBytes);
  const isComplete = stored.length === length + chunkChecksumBytes;
  const found = isComplete ? toDataView(stored).getUint32(length, true) : null;
  const bytes = stored.subarray(0, length);
  if (found === crc32(bytes, chunkSeed(layout.checksumSeed, number))) return bytes;
  throw corruptError({
    file: path,
    offset,
    expected: `chunk ${number} of the snapshot at index ${layout.meta.index}`,
    found: isComplete ? 'a wrong checksum' : 'the end of the file',
  });
}

export const chunkSeed = (headerSum: number, number: number): number => (headerSum ^ number) >>> 0;
