// Reads from a backup store which unique keys a cluster has issued.
import { type Lineage, sameLineage } from '../../base/index.ts';
import { extractKeySpaces, type KeySpaceState, type TreeState } from '../../core/tree/index.ts';
import { unlessArchived } from './archived.ts';
import { type BackupStore, listFullCopies, type StoredEpoch } from './catalogue.ts';
import { readExtent } from './clusters.ts';
import { checkStore } from './marker.ts';
import { type RestoreDeps, restore } from './restore.ts';
import { isCorrupt } from './seal.ts';
import { isStoredEnd } from './stored-end.ts';

/**
 * Returns the unique keys that each epoch had issued by its end. Returns `null` if that cannot be
 * determined, because the store cannot prevent two nodes from starting the same epoch or because
 * part of it is damaged.
 * @param known an already restored state, which is reused if it is the latest of its epoch.
 */
export async function readIssuedKeys(
  deps: RestoreDeps,
  epochs: readonly StoredEpoch[],
  known: TreeState | null,
): Promise<readonly KeySpaceState[] | null> {
  if (!(await checkStore(deps)).holdsClaims) return null;
  const issued: KeySpaceState[] = [];
  let isLatestArchived = false;
  try {
    for (const epoch of epochs) {
      const { lineage } = epoch.claim;
      if (epoch.state !== 'begun' || (await readExtent(deps, epoch)) === null) continue;
      const isLast = known !== null && (await isLatestState(deps, lineage, known));
      const latest = isLast
        ? { state: known }
        : await unlessArchived(restore(deps, lineage, { kind: 'newest' }));
      // Only the latest epoch must be readable. An epoch that follows an archived one either
      // started beyond that one's keys or started with key issuing suspended.
      isLatestArchived = latest === 'archived';
      if (latest !== 'archived') issued.push(extractKeySpaces(latest.state));
    }
    return isLatestArchived ? null : issued;
  } catch (error) {
    if (isCorrupt(error)) return null;
    throw error;
  }
}

async function isLatestState(
  backupStore: BackupStore,
  lineage: Lineage,
  state: TreeState,
): Promise<boolean> {
  const { appliedIndex: index } = state;
  if (state.lineage === null || !sameLineage(state.lineage, lineage)) return false;
  const full = (await listFullCopies(backupStore.store, lineage)).at(-1);
  return (full?.index ?? 0) <= index && (await isStoredEnd(backupStore, lineage, { index }));
}
