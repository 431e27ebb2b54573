// Checks an encryption key against the data of a store that has lost its marker object, which
// recorded the key's fingerprint.
import type { ClusterId } from '../../base/index.ts';
import { unlessArchived } from './archived.ts';
import { type BackupStore, listDataLineages, listFullCopies, listIncrements } from './catalogue.ts';
import { endName } from './names.ts';
import { isCorrupt, isEncrypted, isUnencrypted, unseal } from './seal.ts';

/**
 * The number of objects to sample of each kind. It is more than one, so that a damaged object does
 * not make the correct key look wrong.
 */
const samplesPerKind = 2;

/**
 * `locked` means encrypted with a key other than the given one, if any. `unknown` means that no
 * sample is readable.
 */
export type Encryption = 'opens' | 'locked' | 'unencrypted' | 'unknown';

/** Samples the latest objects of each cluster. */
export async function detectEncryption(
  backupStore: BackupStore,
  clusters: readonly ClusterId[],
): Promise<Encryption> {
  const { store } = backupStore;
  let found: Encryption = 'unknown';
  for (const cluster of clusters) {
    const lineage = (await listDataLineages(store, cluster)).at(-1);
    if (lineage === undefined) continue;
    const ends = (await listFullCopies(store, lineage)).map(({ full }) => endName(full));
    const logs = (await listIncrements(store, lineage)).map(({ name }) => name);
    for (const name of [...ends.slice(-samplesPerKind), ...logs.slice(-samplesPerKind)]) {
      const sample = await detectObjectEncryption(backupStore, name);
      if (sample === 'opens') return sample;
      if (sample !== 'unknown' && found !== 'locked') found = sample;
    }
  }
  return found;
}

async function detectObjectEncryption(
  { store, key }: BackupStore,
  name: string,
): Promise<Encryption> {
  const bytes = await unlessArchived(store.read(name));
  if (bytes === null || bytes === 'archived') return 'unknown';
  if (isUnencrypted(bytes)) return 'unencrypted';
  if (!isEncrypted(bytes)) return 'unknown';
  try {
    unseal(name, bytes, key);
    return 'opens';
  } catch (error) {
    if (isCorrupt(error)) return 'locked';
    throw error;
  }
}
