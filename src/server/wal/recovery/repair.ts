import type { Disk, DiskFile } from '../../../io/interfaces/index.ts';
import { openExisting, withFile } from '../files.ts';
import { dataDirNames, ringSlotBytes, ringSlotOffset } from '../format/layout.ts';
import { RingEntryEncoder } from '../format/segment-header.ts';
import { writeNextMarker } from '../segments.ts';
import { retryWithSpace } from '../startup-space.ts';
import { copyToDamaged, moveToDamaged } from './damaged.ts';
import type { ScannedLog } from './recovery.ts';

const chunkBytes = 1024 * 1024;

/**
 * Makes the disk match the readable log. Removes the segments after the end and zeroes the rest of
 * the last segment, so that stale bytes are never mistaken for records. If a crash interrupts it,
 * the next recovery finds the same end.
 *
 * @param mayBeOnlyCopy  true if no peer will supply the unreadable entries again. All their
 * segments are then retained in `damaged`, whatever its limit and the free space.
 */
export async function repairLog(
  disk: Disk,
  image: ScannedLog,
  mayBeOnlyCopy: boolean,
): Promise<void> {
  const { lastSegment, unusableSegments, damage, nonZeroEndOffset, truncatedTo, lastSyncMark } =
    image;
  // If a truncation record was lost, a slot in the ring of recent syncs records the truncation
  // before the other evidence is removed. The slot stays until the record has been rewritten in a
  // sync with the same number.
  const isKept = (sync: number): boolean =>
    truncatedTo !== null && sync === lastSyncMark.syncNumber + 1;
  const staleSyncs = image.unreadableSyncNumbers.filter((sync) => !isKept(sync));
  if (damage !== null) {
    const suffix = `after-sync-${lastSyncMark.syncNumber}`;
    for (const { path } of mayBeOnlyCopy ? [lastSegment] : [lastSegment, ...unusableSegments]) {
      const copy = () => copyToDamaged(disk, path, suffix, { mayBeOnlyCopy });
      await (mayBeOnlyCopy ? retryWithSpace(disk, copy) : copy());
    }
    await disk.syncDirectory(dataDirNames.damaged);
  }
  const isRecorded = unusableSegments.length === 0 && image.unreadableSyncNumbers.every(isKept);
  if (truncatedTo !== null && !isRecorded) {
    const syncNumber = lastSyncMark.syncNumber + 1;
    const end = {
      syncNumber,
      lastPosition: truncatedTo,
      endOffset: lastSyncMark.offset,
      checksum: lastSyncMark.chainChecksum,
    };
    const slot = new RingEntryEncoder().encode(end, lastSegment.checksumSeed);
    await writeAndSync(disk, lastSegment.path, (file) =>
      file.write(ringSlotOffset(syncNumber), [slot]),
    );
  }
  // Clear the next-segment marker before removing the segment that it names, which would otherwise
  // appear to be missing.
  if (lastSegment.nextMarker !== null) await writeNextMarker(disk, lastSegment.path, null);
  // Remove in reverse order, so that a crash cannot leave a gap.
  for (const { path } of unusableSegments.toReversed()) {
    if (mayBeOnlyCopy && damage !== null && (await disk.exists(path)))
      await moveToDamaged(disk, path, { mayBeOnlyCopy });
    else await disk.remove(path);
    await disk.syncDirectory(dataDirNames.log);
  }
  if (nonZeroEndOffset === lastSyncMark.offset && staleSyncs.length === 0) return;
  await writeAndSync(disk, lastSegment.path, async (file) => {
    await fillZero(file, lastSyncMark.offset, nonZeroEndOffset);
    for (const sync of staleSyncs) {
      await file.write(ringSlotOffset(sync), [new Uint8Array(ringSlotBytes)]);
    }
  });
}

/** Modifies a file and syncs it. */
const writeAndSync = async (
  disk: Disk,
  path: string,
  write: (file: DiskFile) => Promise<void>,
): Promise<void> =>
  withFile(await openExisting(disk, path, 'write'), async (file) => {
    await write(file);
    await file.sync();
  });

async function fillZero(file: DiskFile, from: number, to: number): Promise<void> {
  const zeros = new Uint8Array(Math.min(chunkBytes, to - from));
  for (let at = from; at < to; at += zeros.length) {
    await file.write(at, [zeros.subarray(0, Math.min(zeros.length, to - at))]);
  }
}
