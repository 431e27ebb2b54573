import type { BackupStore } from '../../../server/backup/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { type BackupAction, openBackupStoreAt } from './action.ts';

/** Lists the unencrypted objects of an encrypted store. With `--yes`, encrypts them. */
export const encrypt: BackupAction = async (context, [url = '']) => {
  const backupStore = await openBackupStoreAt(url, context);
  const { key, store } = backupStore;
  if (key === null) throw new CliError('Error: encrypt needs --backup-key FILE', status.usage);
  const { encryptObject, unencryptedObjects } = await import('../../../server/backup/index.ts');
  const { keptObjectBytesMax } = await import('../../../agent/supervisor/index.ts');
  const isConfirmed = context.lifts('trust-objects');
  const prefixes = await dataPrefixes(backupStore);
  const { requireStoreOwner } = await import('../../../io/object-store/index.ts');
  for (const prefix of isConfirmed ? prefixes : []) await requireStoreOwner(store, prefix);
  let remaining = 0;
  for await (const name of unencryptedObjects(store, prefixes)) {
    const outcome = isConfirmed
      ? await encryptObject(store, name, key, keptObjectBytesMax)
      : 'unencrypted';
    if (outcome === 'skipped') continue;
    if (outcome !== 'encrypted') remaining++;
    await context.print(`${outcome} ${name}\n`, { name, outcome });
  }
  if (remaining === 0) {
    context.printNotice(`${store.name} has no unencrypted objects`);
    return status.done;
  }
  context.printNotice(
    isConfirmed
      ? `damaged objects that cannot be encrypted: ${remaining}; delete them`
      : `unencrypted objects: ${remaining}; anyone who can write to the store could have created them. If you trust them, add --yes`,
  );
  return status.not;
};

/** Verifies that the store uses the key, and returns the prefixes of its data objects. */
async function dataPrefixes(backupStore: BackupStore): Promise<readonly string[]> {
  const { keptDataPrefixes } = await import('../../../agent/supervisor/index.ts');
  const kept = await keptDataPrefixes(backupStore.store, backupStore.key?.fingerprint ?? null);
  if (kept !== null) return kept;
  const { checkStore, listClusterIds } = await import('../../../server/backup/index.ts');
  await checkStore(backupStore);
  return (await listClusterIds(backupStore.store)).map((cluster) => `${cluster}/`);
}
