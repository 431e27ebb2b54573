// Reads a cluster's name from its data, for a store in which all of its claims have expired.
import { ClusterError, type Lineage } from '../../base/index.ts';
import { apply, emptyTree, snapshotDecoder } from '../../core/tree/index.ts';
import { changeOf, decodeEntry, decodeIncrement } from '../../protocol/index.ts';
import { isArchived } from './archived.ts';
import { fullsOf, logsOf, readObject, type StoredEpoch, type Vault } from './catalogue.ts';
import { pieceName } from './names.ts';
import { isCorrupt } from './seal.ts';

/** Returns an empty string if no readable object contains the name. */
export async function nameInData(vault: Vault, epochs: readonly StoredEpoch[]): Promise<string> {
  for (const { claim, state } of epochs.toReversed()) {
    if (state !== 'begun') continue;
    for (const { full } of (await fullsOf(vault.store, claim.lineage)).toReversed()) {
      const name = await nameInFull(vault, full).catch(skipUnreadable);
      if (name !== '') return name;
    }
    const name = await nameInLog(vault, claim.lineage).catch(skipUnreadable);
    if (name !== '') return name;
  }
  return '';
}

function skipUnreadable(error: unknown): string {
  const isBadSnapshot = error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT';
  if (isBadSnapshot || isCorrupt(error) || isArchived(error)) return '';
  throw error;
}

async function nameInFull(vault: Vault, full: string): Promise<string> {
  const piece = await readObject(vault, pieceName(full, 0), (body) => body);
  const decoder = snapshotDecoder();
  if (piece !== null) decoder.push(piece);
  return decoder.clusterName() ?? '';
}

/** One of the first entries of the log creates the cluster. */
async function nameInLog(vault: Vault, lineage: Lineage): Promise<string> {
  let state = emptyTree();
  for (const { name, first } of await logsOf(vault.store, lineage)) {
    if (first > state.appliedIndex + 1) break;
    for (const bytes of (await readObject(vault, name, decodeIncrement))?.entries ?? []) {
      const entry = decodeEntry(bytes);
      if (entry.index === state.appliedIndex + 1) state = apply(state, changeOf(entry)).state;
      if (state.name !== '') return state.name;
    }
  }
  return '';
}
