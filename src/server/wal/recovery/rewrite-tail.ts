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
import { names, recordsOffset, ringSlotOffset, tailCopyPath } from '../format/layout.ts';
import { encodeRingEntry, ringEntryBytes } from '../format/segment-header.ts';
import { decodeVerified } from './corrupt.ts';
import type { LogImage } from './recovery.ts';

/**
 * Version 1: segment path (text), u64 range count, u64 offset and u64 length of each range, then
 * the bytes.
 */
const format = { magic: 'dzr-agin', version: 1 };

type ByteRange = { readonly offset: number; readonly bytes: Uint8Array };
type TailCopy = { readonly segment: string; readonly pieces: readonly ByteRange[] };

/**
 * Rewrites the last sync's records, its slot in the ring of recent syncs, and the last segment's
 * header exactly as they were read, so that they are durable.
 */
export async function rewriteTail(disk: Disk, image: LogImage): Promise<void> {
  const { last, lastFrom, mark } = image;
  const [head, sync] = await withFile(await openExisting(disk, last.path, 'read'), (file) =>
    Promise.all([file.read(0, recordsOffset), file.read(lastFrom, mark.offset - lastFrom)]),
  );
  if (sync.length > 0) fillSlot(head, image);
  const tailCopy = {
    segment: last.path,
    pieces: [
      { offset: lastFrom, bytes: sync },
      { offset: 0, bytes: head },
    ],
  };
  await writeWrapped(disk, tailCopyPath, format, encode(tailCopy));
  await writeInPlace(disk, tailCopy);
}

/**
 * Restores the last sync's slot in the ring of recent syncs. A power failure may have lost the slot
 * even though the records survived.
 */
function fillSlot(head: Uint8Array, { last, mark, replay }: LogImage): void {
  const slot = ringSlotOffset(mark.sync);
  const end = { sync: mark.sync, last: replay.extent.last, end: mark.offset, checksum: mark.chain };
  encodeRingEntry(head.subarray(slot, slot + ringEntryBytes), end, last.seed);
}

const encode = ({ segment, pieces }: TailCopy): Uint8Array =>
  concatBytes([
    encodeText(segment),
    encodeU64(pieces.length),
    ...pieces.flatMap(({ offset, bytes }) => [encodeU64(offset), encodeU64(bytes.length)]),
    ...pieces.map(({ bytes }) => bytes),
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
  const segment = reader.text();
  const ranges = Array.from({ length: reader.count(reader.whole(), 16) }, () => ({
    offset: reader.whole(),
    length: reader.whole(),
  }));
  const chunks = ranges.map(({ offset, length }) => ({ offset, bytes: reader.take(length) }));
  return { segment, pieces: chunks };
}

/** Completes a rewrite that a crash interrupted. The log has not been written since then. */
export async function finishTailRewrite(disk: Disk): Promise<void> {
  const tailCopy = await readTailCopy(disk);
  if (tailCopy === null) return;
  // A corrupt copy can be dropped, because recovery detects any torn write in the log itself.
  if (typeof tailCopy === 'string' || !(await disk.exists(tailCopy.segment)))
    await removeTailCopy(disk);
  else await writeInPlace(disk, tailCopy);
}

/**
 * Writes and syncs each range separately. A power failure can then tear the records or their slot
 * in the ring of recent syncs, but never both. The survivor shows that the sync happened, even if
 * the temporary copy is lost too.
 */
async function writeInPlace(disk: Disk, { segment, pieces }: TailCopy): Promise<void> {
  await withFile(await openExisting(disk, segment, 'write'), async (file) => {
    for (const { offset, bytes } of pieces) {
      if (bytes.length === 0) continue;
      await file.write(offset, [bytes]);
      await file.sync();
    }
  });
  await removeTailCopy(disk);
}

async function removeTailCopy(disk: Disk): Promise<void> {
  await disk.remove(tailCopyPath);
  await disk.syncDirectory(names.log);
}
