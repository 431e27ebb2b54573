import { createSnapshotDecoder, emptyTree, type TreeState } from '../../core/tree/index.ts';
import type { NodeStore } from './node-store.ts';

const snapshotReadBytes = 1024 * 1024;

/** Loads the snapshot state from which the log continues. */
export async function loadState(
  store: Pick<NodeStore, 'recovered' | 'snapshots'>,
): Promise<TreeState> {
  if (store.recovered.snapshot.index === 0) return emptyTree();
  const source = await store.snapshots.openLatest();
  if (source === null) throw new TypeError('the recovered snapshot is missing');
  try {
    const decoder = createSnapshotDecoder();
    for (let offset = 0; offset < source.sizeBytes; ) {
      const bytes = await source.read(offset, snapshotReadBytes);
      decoder.push(bytes);
      offset += bytes.length;
    }
    return decoder.finish();
  } finally {
    await source.close();
  }
}
