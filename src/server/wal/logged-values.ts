// Searches the log segments for copies of damaged values. A value is recognised by its contents, so
// any intact record will do, even one that was truncated or follows a damaged one.
import { ClusterError } from '../../base/index.ts';
import type { Disk, ReadableFile } from '../../io/interfaces/index.ts';
import { decodeEntry, toChange } from '../../protocol/index.ts';
import {
  createValueMatcher,
  listCommandValues,
  type OnValueFound,
  type ValueSummary,
} from '../values/index.ts';
import { withFile } from './files.ts';
import { recordsOffset } from './format/layout.ts';
import { entryKind } from './format/record.ts';
import { SegmentScanner } from './recovery/segment-scanner.ts';
import { isGap, listSegments } from './segments.ts';

/** The number of bytes that are parsed without yielding to the event loop. */
const windowBytes = 256 * 1024;

/** Passes each logged value with a wanted length and checksum to `onFound`. Modifies nothing. */
export async function findInLog(
  disk: Disk,
  wanted: readonly ValueSummary[],
  onFound: OnValueFound,
  signal?: AbortSignal,
): Promise<void> {
  const match = createValueMatcher(wanted);
  const searchEntry = async (encoded: Uint8Array): Promise<void> => {
    for (const body of listCommandValues(toChange(decodeEntry(encoded)).body))
      for (const position of match(body)) await onFound(position, new Uint8Array(body));
  };
  // The oldest segments come first, because they are the next to be removed.
  for (const segment of await listSegments(disk)) {
    if (isGap(segment)) continue;
    const file = await disk.open(segment.path, 'read');
    if (file === null) continue;
    const { fileBytes, checksumSeed } = segment;
    const scanner = new SegmentScanner(withZeros(file), fileBytes, checksumSeed, windowBytes);
    await withFile(file, async () => {
      for await (const { kind, body } of scanner.findStrayRecords(recordsOffset, 0)) {
        signal?.throwIfAborted();
        if (kind === entryKind) await searchEntry(body);
      }
    });
  }
}

/** Returns a file that gives zeros for the bytes that cannot be read. */
const withZeros = (file: ReadableFile): ReadableFile => ({
  size: () => file.size(),
  read: async (position, length) => {
    const bytes = new Uint8Array(length);
    try {
      bytes.set(await file.read(position, length));
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
    }
    return bytes;
  },
});
