import { assert } from '../../base/index.ts';
import type { DiskFile, SnapshotSource } from '../../io/interfaces/index.ts';
import { readChunk, type SnapshotLayout } from './snapshot-format.ts';

/**
 * Returns a source that verifies each chunk as it is read. It caches the last chunk, because
 * callers read sequentially.
 */
export function createSnapshotSource(
  file: DiskFile,
  path: string,
  layout: SnapshotLayout,
): SnapshotSource {
  let cached = { number: -1, bytes: new Uint8Array(0) as Uint8Array };
  const read = async (position: number, length: number): Promise<Uint8Array> => {
    assert(position >= 0 && length >= 0, 'the position and length of a read must not be negative');
    const end = Math.min(position + length, layout.bodyBytes);
    const out = new Uint8Array(Math.max(0, end - position));
    for (let at = position; at < end; ) {
      const number = Math.floor(at / layout.chunkBytes);
      if (cached.number !== number) {
        cached = { number, bytes: await readChunk(file, path, layout, number) };
      }
      const from = at - number * layout.chunkBytes;
      const part = cached.bytes.subarray(from, from + end - at);
      out.set(part, at - position);
      at += part.length;
    }
    return out;
  };
  return { meta: layout.meta, bytes: layout.bodyBytes, read, close: () => file.close() };
}
