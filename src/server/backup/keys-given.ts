// What a store knows of the keys that a cluster gave.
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
 * What each epoch knew in the end of the keys that were given. `null`: nobody can say, since in this store two may begin the
 * same epoch, or since a part of it is damaged.
 *
 * @param known  a state that was read, and may be the newest of its epoch.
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
