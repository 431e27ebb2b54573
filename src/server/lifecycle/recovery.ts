import { emptyTree, type TreeState } from '../../core/tree/index.ts';
import { loadHistory, type NodeDeps } from '../node/index.ts';
import { loadSnapshot } from '../values/index.ts';
import type { NodeStore } from './node-store.ts';
import type { InstanceDeps } from './types.ts';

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

export type LoadedState = Pick<NodeDeps, 'recoveredState' | 'savedHistory'>;

/**
 * Like `loadState`, but also loads the history, and reports the progress of a starting node.
 *
 * @param savedState  the state of the snapshot, if this process has just built and saved it.
 */
export async function loadStateAtStart(
  { env: { host, onLoadProgress }, logger, options }: InstanceDeps,
  store: NodeStore,
  savedState?: TreeState,
): Promise<LoadedState> {
  const { historyStore, nodeId } = store;
  try {
    const recoveredState =
      savedState ??
      (await loadState(store, (loadedBytes, totalBytes) => {
        const step = `reading the snapshot: ${Math.floor((100 * loadedBytes) / totalBytes)} %`;
        onLoadProgress?.({ nodeId, step });
      }));
    const wallMs = host?.wallClockMs() ?? 0;
    const savedHistory =
      historyStore &&
      (await loadHistory(historyStore, recoveredState, options, { logger, wallMs }));
    return { recoveredState, savedHistory };
  } finally {
    onLoadProgress?.(null);
  }
}
