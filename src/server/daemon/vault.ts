import { readFileSync } from 'node:fs';
import { ClusterError } from '../../base/index.ts';
import { openStore } from '../../io/object-store/index.ts';
import { codeOf, systemClock } from '../../io/system/index.ts';
import {
  type BackupKey,
  keyOf,
  type Restored,
  restoreCluster,
  type StoredCluster,
  type Vault,
  type Wanted,
} from '../backup/index.ts';

type Env = Parameters<typeof openStore>[1];

/** Selects a backup store, a cluster in it, and a state of that cluster. */
export type StateAsked = {
  readonly url: string;
  readonly keyFile: string | null;
  /**
   * The cluster's name, or its id if the name is ambiguous. `null` selects the only cluster in the
   * store.
   */
  readonly cluster: string | null;
  readonly wanted: Wanted;
  readonly progress: (step: string) => void;
};

/**
 * Reads a state from a backup into memory. @throws the errors of `openBackupStore` and
 * `restoreCluster`.
 */
export async function readState(
  { url, keyFile, cluster, wanted, progress }: StateAsked,
  env: Env,
): Promise<{
  readonly vault: Vault;
  readonly cluster: StoredCluster;
  readonly restored: Restored;
}> {
  const vault = await openVault(url, keyFile, env);
  const parts = { ...vault, clock: systemClock(), progress };
  return { vault, ...(await restoreCluster(parts, cluster, wanted)) };
}

/**
 * Opens the backup store at `url` with its encryption key. Credentials are read from `env`.
 *
 * @throws ERR_BAD_ARGUMENT if the URL or the key file is invalid.
 */
export async function openVault(url: string, keyFile: string | null, env: Env): Promise<Vault> {
  const key = keyFile === null ? null : readKey(keyFile);
  return { store: await openStore(url, env), key };
}

function readKey(file: string): BackupKey {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    const why = codeOf(error) === 'ENOENT' ? 'it does not exist' : codeOf(error);
    const words = `Cannot read the key file "${file}": ${why}; correct -backup-key, or restore the file from your saved copy`;
    throw new ClusterError('ERR_BAD_ARGUMENT', words, { cause: error });
  }
  return keyOf(bytes, file);
}
