import type { Vault } from '../../server/backup/index.ts';
import { Complaint, status } from '../complaint.ts';
import { isOn } from '../go-flags.ts';
import { type Action, vaultAt } from './action.ts';

/** Lists the unencrypted objects of an encrypted store. With `-yes`, encrypts them. */
export const encrypt: Action = {
  args: ['store'],
  run: async (context, [url = '']) => {
    const vault = await vaultAt(url, context);
    const { key, store } = vault;
    if (key === null) throw new Complaint('Error: encrypt needs -backup-key FILE', status.usage);
    const { encryptObject, unencryptedObjects } = await import('../../server/backup/index.ts');
    const { keptObjectBytesMax } = await import('../../agent/supervisor/index.ts');
    const isConfirmed = isOn(context.flags, 'yes');
    let remaining = 0;
    for await (const name of unencryptedObjects(store, await dataPrefixes(vault))) {
      const outcome = isConfirmed
        ? await encryptObject(store, name, key, keptObjectBytesMax)
        : 'unencrypted';
      if (outcome === 'skipped') continue;
      if (outcome !== 'encrypted') remaining++;
      await context.print(`${outcome} ${name}\n`, { name, outcome });
    }
    if (remaining === 0) {
      context.note(`${store.name} has no unencrypted objects`);
      return status.done;
    }
    context.note(
      isConfirmed
        ? `damaged objects that cannot be encrypted: ${remaining}; delete them`
        : `unencrypted objects: ${remaining}; anyone who can write to the store could have created them. If you trust them, add -yes`,
    );
    return status.not;
  },
};

/** Verifies that the store uses the key, and returns the prefixes of its data objects. */
async function dataPrefixes(vault: Vault): Promise<readonly string[]> {
  const { keptDataPrefixes } = await import('../../agent/supervisor/index.ts');
  const kept = await keptDataPrefixes(vault.store, vault.key?.fingerprint ?? null);
  if (kept !== null) return kept;
  const { checkStore, clustersIn } = await import('../../server/backup/index.ts');
  await checkStore(vault);
  return (await clustersIn(vault.store)).map((cluster) => `${cluster}/`);
}
