// Rewrites the tail of the log at startup, because data that recovery reads may never have reached
// the disk. A killed process leaves its writes in the page cache, and after a failed sync the
// kernel may still serve pages that it will never write (fsyncgate; Rebello et al., ATC 2020).
//
// Each sync is durable before the next starts, so only the last sync and the head of the last
// segment are in doubt. Both are rewritten before the node acknowledges anything that depends on
// them. A complete copy goes to a separate file first, so that a power failure during the rewrite
// cannot destroy durable data.
import { concatBytes } from '../../../base/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { Reader } from '../../../protocol/index.ts';
import { openExisting, withFile } from '../files.ts';
import { readWrapped, writeWrapped } from '../format/envelope.ts';
import { encodeText, encodeU64 } from '../format/fields.ts';
import { dataDirNames, recordsOffset, ringSlotOffset, tailCopyPath } from '../format/layout.ts';
import { RingEntryEncoder } from '../format/segment-header.ts';
import { retryWithSpace } from '../startup-space.ts';
import { decodeVerified } from './corrupt.ts';
import type { ScannedLog } from './recovery.ts';

/**
 * Version 1: segment path (text), u64 range count, u64 offset and u64 length of each range, then
 * the bytes.
 */
const format = { magic: 'dzr-agin', version: 1 };

type ByteRange = { readonly offset: number; readonly bytes: Uint8Array };
type TailCopy = { readonly segmentPath: string; readonly ranges: readonly ByteRange[] };

/**
 * Rewrites the last sync's records, its slot in the ring of recent syncs, and the last segment's
 * header exactly as they were read, so that they are durable.
 */
export async function rewriteTail(disk: Disk, image: ScannedLog): Promise<void> {
  const { lastSegment, lastSyncOffset, lastSyncMark } = image;
  const [head, sync] = await withFile(await openExisting(disk, lastSegment.path, 'read'), (file) =>
    Promise.all([
      file.read(0, recordsOffset),
      file.read(lastSyncOffset, lastSyncMark.offset - lastSyncOffset),
    ]),
  );
  if (sync.length > 0) fillSlot(head, image);
  const tailCopy = {
    segmentPath: lastSegment.path,
    ranges: [
      { offset: lastSyncOffset, bytes: sync },
      { offset: 0, bytes: head },
    ],
  };
  await retryWithSpace(disk, () => writeWrapped(disk, tailCopyPath, format, encode(tailCopy)));
  await writeInPlace(disk, tailCopy);
}

/**
 * Restores the last sync's slot in the ring of recent syncs. A power failure may have lost the slot
 * even though the records survived.
 */
function fillSlot(head: Uint8Array, { lastSegment, lastSyncMark, replay }: ScannedLog): void {
  const slot = ringSlotOffset(lastSyncMark.syncNumber);
  const end = {
    syncNumber: lastSyncMark.syncNumber,
    lastPosition: replay.extent.lastPosition,
    endOffset: lastSyncMark.offset,
    checksum: lastSyncMark.chainChecksum,
  };
  head.set(new RingEntryEncoder().encode(end, lastSegment.checksumSeed), slot);
}

const encode = ({ segmentPath, ranges }: TailCopy): Uint8Array =>
  concatBytes([
    encodeText(segmentPath),
    encodeU64(ranges.length),
    ...ranges.flatMap(({ offset, bytes }) => [encodeU64(offset), encodeU64(bytes.length)]),
    ...ranges.map(({ bytes }) => bytes),
  ]);

/**
 * Returns the copy of the log's tail that an interrupted start left behind, a description of its
 * corruption, or `null` if there is no copy.
 */
export async function readTailCopy(disk: Disk): Promise<TailCopy | string | null> {
  const body = await readWrapped(disk, tailCopyPath, format);
  if (body === null || typeof body === 'string') return body;
  return decodeVerified(tailCopyPath, () => decode(new Reader(body, tailCopyPath)));
}

function decode(reader: Reader): TailCopy {
  const segmentPath = reader.text();
  const ranges = Array.from({ length: reader.checkItemCount(reader.u64(), 16) }, () => ({
    offset: reader.u64(),
    length: reader.u64(),
  }));
  const chunks = ranges.map(({ offset, length }) => ({ offset, bytes: reader.take(length) }));
  return { segmentPath, ranges: chunks };
}

/** Returns a view of `disk` whose reads give what they would after `finishTailRewrite`. */
export function withTailRewritten(disk: Disk, { segmentPath, ranges }: TailCopy): Disk {
  const open: Disk['open'] = async (path, how) => {
    const file = await disk.open(path, how);
    if (file === null || path !== segmentPath) return file;
    const readStored = file.read.bind(file);
    const read: typeof file.read = async (position, length) => {
      const found = await readStored(position, length);
      for (const { offset, bytes } of ranges) {
        const from = Math.max(offset, position);
        const to = Math.min(offset + bytes.length, position + found.length);
        if (from < to) found.set(bytes.subarray(from - offset, to - offset), from - position);
      }
      return found;
    };
    return Object.assign(file, { read });
  };
  return { ...disk, open };
}

/** Completes a rewrite that a crash interrupted. The log has not been written since then. */
export async function finishTailRewrite(disk: Disk): Promise<void> {
  const tailCopy = await readTailCopy(disk);
  if (tailCopy === null) return;
  // A corrupt copy can be dropped, because recovery detects any torn write in the log itself.
  if (typeof tailCopy === 'string' || !(await disk.exists(tailCopy.segmentPath)))
    await removeTailCopy(disk);
  else await writeInPlace(disk, tailCopy);
}

/**
 * Writes and syncs each range separately. A power failure can then tear the records or their slot
 * in the ring of recent syncs, but never both. The survivor shows that the sync happened, even if
 * the temporary copy is lost too.
 */
async function writeInPlace(disk: Disk, { segmentPath, ranges }: TailCopy): Promise<void> {
  await withFile(await openExisting(disk, segmentPath, 'write'), async (file) => {
    for (const { offset, bytes } of ranges) {
      if (bytes.length === 0) continue;
      await file.write(offset, [bytes]);
      await file.sync();
    }
  });
  await removeTailCopy(disk);
}

async function removeTailCopy(disk: Disk): Promise<void> {
  await disk.remove(tailCopyPath);
  await disk.syncDirectory(dataDirNames.log);
}
