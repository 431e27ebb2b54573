// The backup store of a new cluster. It is tested before the files are written, and initialised
// after, so that it is never bound to a key that no file contains.
import { existsSync, realpathSync } from 'node:fs';
import { isAbsolute, relative, sep } from 'node:path';
import { ClusterError, formatShellCommand } from '../../../base/index.ts';
import {
  isWritableOnlyByRoot,
  supportsExclusiveClaims,
  verifyStore,
} from '../../../io/object-store/index.ts';
import { type BackupStore, clustersWithData, hasMarker } from '../../../server/backup/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';

export type StoreReport = { readonly holdsClaims: boolean; readonly warnings: readonly string[] };

/** @throws CliError unless the store works and is unused. */
export async function testStore(backupStore: BackupStore): Promise<StoreReport> {
  const { store } = backupStore;
  try {
    if ((await hasMarker(backupStore)) || (await clustersWithData(store)).length > 0)
      throw new CliError(
        `Error: ${store.name} is already a backup store, with another key or none; choose an unused prefix or directory or, to restore that cluster, use its own file`,
        status.mismatch,
      );
    await verifyStore(store);
    const holdsClaims = await supportsExclusiveClaims(store);
    const warnings = [];
    if (!holdsClaims)
      warnings.push('the store lacks conditional writes, so a restore is never automatic');
    if (await isWritableOnlyByRoot(store))
      warnings.push(
        `only root can write to the store; unless the nodes run as root, run ${formatShellCommand(['chown', '-R', 'USER:', store.name])}`,
      );
    return { holdsClaims, warnings };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    throw new CliError(
      `Error: ${error.message}; no file was written. If only the servers reach the store, add --defer-backup`,
    );
  }
}

/** @throws CliError if the files, which have the backup's key, would be written into the store. */
export function requireOutsideStore(storeName: string): void {
  if (!existsSync(storeName)) return;
  const path = relative(realpathSync(storeName), realpathSync('.'));
  if (path.split(sep)[0] !== '..' && !isAbsolute(path))
    throw new CliError(
      `Error: the current directory is inside ${storeName}, so the backup would contain its own key; run this command elsewhere`,
    );
}
