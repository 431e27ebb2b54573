// Migrates a store that has both encrypted and unencrypted objects, because a key was added after it was first used.
import type { ObjectStore } from '../../io/interfaces/index.ts';
import type { BackupKey } from './key.ts';
import { isCorrupt, isUnencrypted, seal, sealHeaderBytes, unseal } from './seal.ts';

/** Lists the unencrypted objects whose names start with one of `prefixes`. */
export async function* unencryptedObjects(
  store: ObjectStore,
  prefixes: readonly string[],
): AsyncGenerator<string> {
  for (const prefix of prefixes) {
    for await (const { name, sizeBytes } of store.list(prefix)) {
      const head =
        sizeBytes < sealHeaderBytes
          ? null
          : await store.read(name, { from: 0, bytes: sealHeaderBytes });
      if (head !== null && isUnencrypted(head)) yield name;
    }
  }
}

/**
 * Replaces an unencrypted object with its encrypted form. The replacement is atomic and has the
 * same content, so it is safe for concurrent readers that have the key. Returns `skipped` if the
 * object was removed or encrypted in the meantime.
 */
export async function encryptObject(
  store: ObjectStore,
  name: string,
  key: BackupKey,
  bodyBytesMax?: number,
): Promise<'encrypted' | 'damaged' | 'skipped'> {
  const bytes = await store.read(name);
  if (bytes === null || !isUnencrypted(bytes)) return 'skipped';
  try {
    await store.create(name, seal(name, unseal(name, bytes, null, bodyBytesMax), key));
    return 'encrypted';
  } catch (error) {
    if (isCorrupt(error)) return 'damaged';
    throw error;
  }
}
