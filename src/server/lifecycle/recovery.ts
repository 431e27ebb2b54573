import { emptyTree, type TreeState } from '../../core/tree/index.ts';
import { loadSnapshot } from '../values/index.ts';
import type { NodeStore } from './node-store.ts';
import type { Environment } from './types.ts';

/** Loads the snapshot state from which the log continues. */
export async function loadState(
  { recovered, snapshots, values }: Pick<NodeStore, 'recovered' | 'snapshots' | 'values'>,
  onProgress?: (loadedBytes: number, totalBytes: number) => void,
): Promise<TreeState> {
  const hasSnapshot = recovered.snapshot.index > 0;
  const source = hasSnapshot ? await (snapshots.openStored?.() ?? snapshots.openLatest()) : null;
  if (hasSnapshot && source === null) throw new TypeError('the recovered snapshot is missing');
  try {
    return (await loadSnapshot(values, source, onProgress)) ?? emptyTree();
  } finally {
    await source?.close();
  }
}

/** Like `loadState`, and reports the progress of a starting node. */
export function loadStateAtStart(
  { onLoadProgress }: Environment,
  store: NodeStore,
): Promise<TreeState> {
  return loadState(store, (loadedBytes, totalBytes) => {
    const step = `reading the snapshot: ${Math.floor((100 * loadedBytes) / totalBytes)} %`;
    onLoadProgress?.({ nodeId: store.nodeId, step });
  }).finally(() => onLoadProgress?.(null));
}
