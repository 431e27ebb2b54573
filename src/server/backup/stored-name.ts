// Reads a cluster's name from its data, for a store in which all of its claims have expired.
import { ClusterError, type Lineage } from '../../base/index.ts';
import { apply, createSnapshotDecoder, emptyTree } from '../../core/tree/index.ts';
import { decodeEntry, decodeIncrement, toChange } from '../../protocol/index.ts';
import { isArchived } from './archived.ts';
import {
  type BackupStore,
  listFullCopies,
  listIncrements,
  readObject,
  type StoredEpoch,
} from './catalogue.ts';
import { chunkName } from './names.ts';
import { isCorrupt } from './seal.ts';

/** Returns an empty string if no readable object contains the name. */
export async function nameInData(
  backupStore: BackupStore,
  epochs: readonly StoredEpoch[],
): Promise<string> {
  for (const { claim, state } of epochs.toReversed()) {
    if (state !== 'begun') continue;
    for (const { full } of (await listFullCopies(backupStore.store, claim.lineage)).toReversed()) {
      const name = await nameInFull(backupStore, full).catch(skipUnreadable);
      if (name !== '') return name;
    }
    const name = await nameInLog(backupStore, claim.lineage).catch(skipUnreadable);
    if (name !== '') return name;
  }
  return '';
}

function skipUnreadable(error: unknown): string {
  const isBadSnapshot = error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT';
  if (isBadSnapshot || isCorrupt(error) || isArchived(error)) return '';
  throw error;
}

async function nameInFull(backupStore: BackupStore, full: string): Promise<string> {
  const chunk = await readObject(backupStore, chunkName(full, 0), (body) => body);
  const decoder = createSnapshotDecoder();
  if (chunk !== null) decoder.push(chunk);
  return decoder.clusterName() ?? '';
}

/**
 * Reads the cluster's name from the command that created the cluster, which is among the first log
 * entries.
 */
async function nameInLog(backupStore: BackupStore, lineage: Lineage): Promise<string> {
  let state = emptyTree();
  for (const { name, first } of await listIncrements(backupStore.store, lineage)) {
    if (first > state.appliedIndex + 1) break;
    for (const bytes of (await readObject(backupStore, name, decodeIncrement))?.entries ?? []) {
      const entry = decodeEntry(bytes);
      if (entry.index === state.appliedIndex + 1) state = apply(state, toChange(entry)).state;
      if (state.name !== '') return state.name;
    }
  }
  return '';
}
