// Reads from a backup store which unique keys a cluster has issued.
import { type Lineage, sameLineage } from '../../base/index.ts';
import { type KeysKnown, onlyKeys, type TreeState } from '../../core/tree/index.ts';
import { unlessArchived } from './archived.ts';
import { fullsOf, type StoredEpoch, type Vault } from './catalogue.ts';
import { extentOf } from './clusters.ts';
import { checkStore } from './marker.ts';
import { type RestoreParts, restore } from './restore.ts';
import { isCorrupt } from './seal.ts';
import { isNewest } from './stored-end.ts';

/**
 * Returns the keys that each epoch had issued by its end. Returns `null` if that cannot be
 * determined, because the store cannot prevent two nodes from starting the same epoch or because
 * part of it is damaged.
 *
 * @param known an already restored state, which is reused if it is the latest of its epoch.
 */
export async function keysGiven(
  parts: RestoreParts,
  epochs: readonly StoredEpoch[],
  known: TreeState | null,
): Promise<readonly KeysKnown[] | null> {
  if (!(await checkStore(parts)).holdsClaims) return null;
  const given: KeysKnown[] = [];
  let isLatestArchived = false;
  try {
    for (const epoch of epochs) {
      const { lineage } = epoch.claim;
      if (epoch.state !== 'begun' || (await extentOf(parts, epoch)) === null) continue;
      const isLast = known !== null && (await isLastOf(parts, lineage, known));
      const found = isLast
        ? { state: known }
        : await unlessArchived(restore(parts, lineage, { kind: 'newest' }));
      // A later epoch started beyond the keys of an archived one, or with its key spaces held.
      isLatestArchived = found === 'archived';
      if (found !== 'archived') given.push(onlyKeys(found.state));
    }
    return isLatestArchived ? null : given;
  } catch (error) {
    if (isCorrupt(error)) return null;
    throw error;
  }
}

async function isLastOf(vault: Vault, lineage: Lineage, state: TreeState): Promise<boolean> {
  const { appliedIndex: index } = state;
  if (state.lineage === null || !sameLineage(state.lineage, lineage)) return false;
  const full = (await fullsOf(vault.store, lineage)).at(-1);
  return (full?.index ?? 0) <= index && (await isNewest(vault, lineage, { index }));
}
