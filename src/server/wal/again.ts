// Rewrites the tail of the log at startup, because data that recovery reads may never have reached
// the disk. A killed process leaves its writes in the page cache, and after a failed sync the
// kernel may still serve pages that it will never write (fsyncgate; Rebello et al., ATC 2020).
//
// Each sync is durable before the next starts, so only the last sync and the head of the last
// segment are in doubt. Both are rewritten before the node acknowledges anything that depends on
// them. A complete copy goes to a separate file first, so that a power failure during the rewrite
// cannot destroy durable data.
import { joined } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { decodeVerified } from './corrupt.ts';
import { readWrapped, writeWrapped } from './envelope.ts';
import { text, whole } from './fields.ts';
import { openExisting, withFile } from './files.ts';
import { againPath, names, recordsFrom, ringSlotAt } from './layout.ts';
import type { LogImage } from './recovery.ts';
import { encodeRingEntry, ringEntryBytes } from './segment.ts';

/**
 * Version 1: segment path (text), u64 range count, u64 offset and u64 length of each range, then
 * the bytes.
 */
const format = { magic: 'dzr-agin', version: 1 };

type Piece = { readonly offset: number; readonly bytes: Uint8Array };
type Again = { readonly segment: string; readonly pieces: readonly Piece[] };

/**
 * Makes the last sync, its ring slot and the head of the last segment durable, exactly as they were
 * read.
 */
export async function writeAgain(disk: Disk, image: LogImage): Promise<void> {
  const { last, lastFrom, mark } = image;
  const [head, sync] = await withFile(await openExisting(disk, last.path, 'read'), (file) =>
    Promise.all([file.read(0, recordsFrom), file.read(lastFrom, mark.offset - lastFrom)]),
  );
  if (sync.length > 0) fillSlot(head, image);
  const again = {
    segment: last.path,
    pieces: [
      { offset: lastFrom, bytes: sync },
      { offset: 0, bytes: head },
    ],
  };
  await writeWrapped(disk, againPath, format, encode(again));
  await writeInPlace(disk, again);
}

/**
 * Restores the last sync's ring slot, which a power failure may have lost even though the records
 * survived.
 */
function fillSlot(head: Uint8Array, { last, mark, replay }: LogImage): void {
  const slot = ringSlotAt(mark.sync);
  const end = { sync: mark.sync, last: replay.extent.last, end: mark.offset, checksum: mark.chain };
  encodeRingEntry(head.subarray(slot, slot + ringEntryBytes), end, last.seed);
}

const encode = ({ segment, pieces }: Again): Uint8Array =>
  joined([
    text(segment),
    whole(pieces.length),
    ...pieces.flatMap(({ offset, bytes }) => [whole(offset), whole(bytes.length)]),
    ...pieces.map(({ bytes }) => bytes),
  ]);

/**
 * Returns the tail copy left by an interrupted start, a description of its corruption, or `null` if
 * there is no copy.
 */
export async function readAgain(disk: Disk): Promise<Again | string | null> {
  const body = await readWrapped(disk, againPath, format);
  if (body === null || typeof body === 'string') return body;
  return decodeVerified(againPath, () => decode(new Reader(body, againPath)));
}

function decode(reader: Reader): Again {
  const segment = reader.text();
  const places = Array.from({ length: reader.count(reader.whole(), 16) }, () => ({
    offset: reader.whole(),
    length: reader.whole(),
  }));
  const pieces = places.map(({ offset, length }) => ({ offset, bytes: reader.take(length) }));
  return { segment, pieces };
}

/** Completes a rewrite that a crash interrupted. The log has not been written since then. */
export async function finishWriteAgain(disk: Disk): Promise<void> {
  const again = await readAgain(disk);
  if (again === null) return;
  // A corrupt copy can be dropped, because recovery detects any torn write in the log itself.
  if (typeof again === 'string' || !(await disk.exists(again.segment))) await forget(disk);
  else await writeInPlace(disk, again);
}

/**
 * Writes and syncs each range separately. A power failure can then tear the records or their slot
 * but never both, so one remains as evidence even if the copy is lost too.
 */
async function writeInPlace(disk: Disk, { segment, pieces }: Again): Promise<void> {
  await withFile(await openExisting(disk, segment, 'write'), async (file) => {
    for (const { offset, bytes } of pieces) {
      if (bytes.length === 0) continue;
      await file.write(offset, [bytes]);
      await file.sync();
    }
  });
  await forget(disk);
}

async function forget(disk: Disk): Promise<void> {
  await disk.remove(againPath);
  await disk.syncFolder(names.log);
}
