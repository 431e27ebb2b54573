// What a restart reads may never have reached the disk: a process that was killed leaves what it wrote
// with the system, and after a sync that failed the system may go on showing what it has dropped
// (fsyncgate; Rebello et al., ATC 2020). Only the last sync of a log can be in doubt, since each is
// durable before the next begins, and the head of the last segment. Before anything is promised that
// rests on them they are written again: first aside, whole, so that a power cut on the way spoils nothing
// that was durable before.
import { joined } from '../base/index.ts';
import type { Disk } from '../ports/index.ts';
import { Reader } from '../protocol/index.ts';
import { decodeVerified } from './corrupt.ts';
import { readWrapped, writeWrapped } from './envelope.ts';
import { text, whole } from './fields.ts';
import { openExisting, withFile } from './files.ts';
import { againPath, names, recordsFrom, ringSlotAt } from './layout.ts';
import type { LogImage } from './recovery.ts';
import { encodeRingEntry, ringEntryBytes } from './segment.ts';

/** Version 1: text path of a segment, u64 count, for each piece u64 offset and u64 length; then the bytes. */
const format = { magic: 'dzr-agin', version: 1 };

type Piece = { readonly offset: number; readonly bytes: Uint8Array };
type Again = { readonly segment: string; readonly pieces: readonly Piece[] };

/** Makes the head of the last segment and the last sync durable, as they were read; its ring slot too. */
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

/** A power cut may have kept the records and lost their slot. */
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

/** What a start that was interrupted left to be done, or in words what is wrong with it; `null`: nothing. */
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

/** Ends what a crash interrupted. Nothing was written to the log since. */
export async function finishWriteAgain(disk: Disk): Promise<void> {
  const again = await readAgain(disk);
  if (again === null) return;
  // A damaged copy is not needed: what a power cut tore meanwhile shows as such.
  if (typeof again === 'string' || !(await disk.exists(again.segment))) await forget(disk);
  else await writeInPlace(disk, again);
}

/**
 * One piece after the other, each with a sync of its own: a power cut may tear records or their slot, never
 * both, so that one of them is evidence should the copy be lost too.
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
