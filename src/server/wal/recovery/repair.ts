import type { Disk, DiskFile } from '../../../io/interfaces/index.ts';
import { openExisting, withFile } from '../files.ts';
import { names, ringSlotBytes, ringSlotOffset } from '../format/layout.ts';
import { encodeRingEntry, ringEntryBytes } from '../format/segment-header.ts';
import { writeNextMarker } from '../segments.ts';
import { copyToDamaged } from './damaged.ts';
import type { LogImage } from './recovery.ts';

const chunkBytes = 1024 * 1024;

/**
 * Makes the disk match the readable log. Removes the segments after the end and zeroes the rest of
 * the last segment, so that stale bytes are never mistaken for records. If a crash interrupts it,
 * the next recovery finds the same end.
 */
export async function repair(disk: Disk, image: LogImage): Promise<void> {
  const { last, unusable, damage, dirtyTo, truncatedTo, mark } = image;
  // If a truncation record was lost, a slot in the ring of recent syncs records the truncation
  // before the other evidence is removed. The slot stays until the record has been rewritten in a
  // sync with the same number.
  const isKept = (sync: number): boolean => truncatedTo !== null && sync === mark.sync + 1;
  const staleSyncs = image.staleSyncs.filter((sync) => !isKept(sync));
  if (damage !== null) {
    for (const { path } of [last, ...unusable]) {
      await copyToDamaged(disk, path, `after-sync-${mark.sync}`);
    }
    await disk.syncDirectory(names.damaged);
  }
  const isRecorded = unusable.length === 0 && image.staleSyncs.every(isKept);
  if (truncatedTo !== null && !isRecorded) {
    const slot = new Uint8Array(ringEntryBytes);
    const sync = mark.sync + 1;
    const end = { sync, last: truncatedTo, end: mark.offset, checksum: mark.chain };
    encodeRingEntry(slot, end, last.seed);
    await writeAndSync(disk, last.path, (file) => file.write(ringSlotOffset(sync), [slot]));
  }
  // Clear the next-segment marker before removing the segment that it names, which would otherwise
  // appear to be missing.
  if (last.next !== null) await writeNextMarker(disk, last.path, null);
  // Remove in reverse order, so that a crash cannot leave a gap.
  for (const { path } of unusable.toReversed()) {
    await disk.remove(path);
    await disk.syncDirectory(names.log);
  }
  if (dirtyTo === mark.offset && staleSyncs.length === 0) return;
  await writeAndSync(disk, last.path, async (file) => {
    await fillZero(file, mark.offset, dirtyTo);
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
