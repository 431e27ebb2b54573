import { emptyTree, snapshotDecoder, type TreeState } from '../../core/tree/index.ts';
import type { Store } from './store.ts';

const snapshotReadBytes = 1024 * 1024;

/** Loads the snapshot state from which the log continues. */
export async function loadState(store: Pick<Store, 'recovered' | 'snapshots'>): Promise<TreeState> {
  if (store.recovered.snapshot.index === 0) return emptyTree();
  const source = await store.snapshots.newest();
  if (source === null) throw new TypeError('the recovered snapshot is missing');
  try {
    const decoder = snapshotDecoder();
    for (let at = 0; at < source.bytes; ) {
      const bytes = await source.read(at, snapshotReadBytes);
      decoder.push(bytes);
      at += bytes.length;
    }
    return decoder.finish();
  } finally {
    await source.close();
  }
}
