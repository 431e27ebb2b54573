// Creates and lists segment files. A segment is allocated in advance and gets its header and
// number when it becomes active.
import type { Position } from '../../core/raft/index.ts';
import type { Disk, Logger } from '../../io/interfaces/index.ts';
import { openExisting, withFile } from './files.ts';
import { readChecksum } from './format/envelope.ts';
import {
  dataDirNames,
  headerBytes,
  nextMarkerOffset,
  parseSegmentNumber,
  preparedSegmentPath,
  recordsOffset,
  segmentPath,
} from './format/layout.ts';
import {
  decodeHeader,
  decodeNextMarker,
  encodeHeader,
  encodeNextMarker,
  type NextSegmentMarker,
  type SegmentHeader,
} from './format/segment-header.ts';
import { corruptError, type Damage, decodeVerified, isLaterRelease } from './recovery/corrupt.ts';
import { tryRead, unreadable } from './recovery/unreadable.ts';
import { type PreparedSegment, SegmentPreallocator } from './segment-preallocator.ts';

/** A segment on disk with a valid header. */
export type Segment = {
  readonly path: string;
  readonly header: SegmentHeader;
  /** The seed of every checksum in the segment. */
  readonly checksumSeed: number;
  /** The marker that names the following segment, as it was when the header was read. */
  readonly nextMarker: NextSegmentMarker | null;
  /** The file size. */
  fileBytes: number;
};

/**
 * Gives a prepared segment its header and number. The header is durable before the rename, so a
 * numbered segment without a valid header is corrupt rather than torn.
 */
export async function activateSegment(
  disk: Disk,
  prepared: PreparedSegment,
  header: SegmentHeader,
): Promise<Segment> {
  const block = encodeHeader(header);
  const path = segmentPath(header.segmentNumber);
  await prepared.file.write(0, [block]);
  await prepared.file.sync();
  await disk.rename(preparedSegmentPath, path);
  await disk.syncDirectory(dataDirNames.log);
  return {
    path,
    header,
    checksumSeed: readChecksum(block),
    nextMarker: null,
    fileBytes: prepared.size,
  };
}

/** Creates the only segment of a log that continues after `start`. */
export async function createFirstSegment(
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
  { nodeId, lineage }: Pick<SegmentHeader, 'nodeId' | 'lineage'>,
  start: Position,
  bytes: number,
): Promise<void> {
  const prepared = await new SegmentPreallocator(disk, logger).takeSegment(bytes);
  await activateSegment(disk, prepared, {
    nodeId,
    lineage,
    segmentNumber: 1,
    previousPosition: start,
    restartPosition: start,
    previousSyncNumber: 0,
    previousChecksum: 0,
  });
  await prepared.file.close();
}

/** Takes the next segment by its name, because the open file may have been removed, replaced or truncated. */
export async function takeIntactSegment(
  disk: Disk,
  preallocator: SegmentPreallocator,
  bytes: number,
): Promise<PreparedSegment> {
  for (;;) {
    const { file: opened, size, isZeroFilled } = await preallocator.takeSegment(bytes);
    await opened.close();
    const file = await disk.open(preparedSegmentPath, 'write');
    if (file !== null && size >= recordsOffset && (await file.size()) === size)
      return { file, size, isZeroFilled };
    await file?.close();
    await disk.remove(preparedSegmentPath);
  }
}

/** A missing or unreadable segment. */
export type SegmentGap = {
  readonly path: string;
  /** True if the file exists but has no valid header. */
  readonly exists: boolean;
  readonly damage: Damage;
};

export const isGap = (segmentFile: Segment | SegmentGap): segmentFile is SegmentGap =>
  'damage' in segmentFile;

/** Lists all segments in order, with a gap entry for missing or unreadable ones. */
export async function listSegments(disk: Disk): Promise<(Segment | SegmentGap)[]> {
  const numbers = await listSegmentNumbers(disk);
  const segmentFiles: (Segment | SegmentGap)[] = [];
  let before: number | null = null;
  for (const number of numbers) {
    if (before !== null && number > before + 1) {
      segmentFiles.push(
        missingSegment(
          before + 1,
          `a segment between ${segmentPath(before)} and ${segmentPath(number)}`,
        ),
      );
    }
    before = number;
    segmentFiles.push(await readSegment(disk, number));
  }
  const last = segmentFiles.at(-1);
  if (
    last !== undefined &&
    !isGap(last) &&
    last.nextMarker !== null &&
    last.nextMarker.segmentNumber > last.header.segmentNumber
  ) {
    segmentFiles.push(
      missingSegment(last.header.segmentNumber + 1, `the segment that follows ${last.path}`),
    );
  }
  return segmentFiles;
}

/** Returns the segment numbers in ascending order. */
export const listSegmentNumbers = async (disk: Disk): Promise<number[]> =>
  (await disk.list(dataDirNames.log))
    .map(parseSegmentNumber)
    .filter((number) => number !== null)
    .sort((a, b) => a - b);

/** Creates a gap entry, which represents any number of consecutive missing segment files. */
function missingSegment(number: number, expected: string): SegmentGap {
  const path = segmentPath(number);
  return { path, exists: false, damage: { file: path, offset: 0, expected, found: 'no file' } };
}

async function readSegment(disk: Disk, number: number): Promise<Segment | SegmentGap> {
  const path = segmentPath(number);
  const { block, bytes: fileBytes } = await withFile(
    await openExisting(disk, path, 'read'),
    async (file) => ({
      block: await tryRead(() => file.read(0, headerBytes)),
      bytes: await file.size(),
    }),
  );
  const header = block === unreadable ? block : decodeVerified(path, () => decodeHeader(block));
  // Without its ring of recent syncs, a truncated segment would look like an empty one.
  const decoded =
    typeof header !== 'string' && fileBytes < recordsOffset ? `only ${fileBytes} bytes` : header;
  if (
    block !== unreadable &&
    typeof decoded !== 'string' &&
    decoded.header.segmentNumber === number
  ) {
    return { path, ...decoded, nextMarker: decodeNextMarker(block), fileBytes };
  }
  const damage = {
    file: path,
    offset: 0,
    expected: `the header of segment ${number}`,
    found:
      typeof decoded === 'string'
        ? decoded
        : `the header of segment ${decoded.header.segmentNumber}`,
  };
  // An intact file from a later release must not be treated as corrupt.
  if (isLaterRelease(damage)) throw corruptError(damage);
  return { path, exists: true, damage };
}

/** Durably writes the next-segment marker of the segment at `path`. `null` clears it. */
export async function writeNextMarker(
  disk: Disk,
  path: string,
  next: NextSegmentMarker | null,
): Promise<void> {
  await withFile(await openExisting(disk, path, 'write'), async (file) => {
    await file.write(nextMarkerOffset, [encodeNextMarker(next)]);
    await file.sync();
  });
}
