// Releases up to 0.4.0 accept any behaviour version in the entry that bootstraps a cluster, so no
// fence stops them. They do reject the format of its snapshots. The backup of such a cluster
// therefore starts with a full copy of its first state instead of that entry.
import { apply, authorsVersion, emptyTree, type TreeState } from '../../../core/tree/index.ts';
import { decodeEntry, toChange } from '../../../protocol/index.ts';

/**
 * Returns the state after the bootstrap, given the log from index 1. Returns `null` if the entries
 * end before it, or if every release that reads backups supports its version.
 */
export function findBootstrapState(entries: readonly Uint8Array[]): TreeState | null {
  let state = emptyTree();
  for (const bytes of entries) {
    ({ state } = apply(state, toChange(decodeEntry(bytes))));
    if (state.lineage !== null) return state.behaviourVersion > authorsVersion ? state : null;
  }
  return null;
}
