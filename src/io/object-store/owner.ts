import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describeOtherOwner, findOtherOwner } from '../directories/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';
import { DirectoryStore } from './directory-store.ts';
import { readSharingGroup } from './sharing.ts';
import { storeRefusedError } from './store-errors.ts';

/**
 * Verifies that the nodes can use what a command writes below `prefix` in a directory store.
 *
 * @throws ERR_STORE_REFUSED naming the user that must run the command.
 */
export async function requireStoreOwner(store: ObjectStore, prefix: string): Promise<void> {
  if (!(store instanceof DirectoryStore)) return;
  // In a shared store, new files are writable by the group, so their owner does not matter.
  const group = await readSharingGroup(store.name).catch(() => null);
  if (group?.mode === 0o070) return;
  const directory = join(store.name, prefix);
  const uid = await findOtherOwner(directory);
  if (uid !== null)
    throw storeRefusedError(`Cannot write to the backup: ${describeOtherOwner(directory, uid)}`);
}

/** Returns true if this is a directory store in which only root can create objects. */
export async function isWritableOnlyByRoot(store: ObjectStore): Promise<boolean> {
  if (!(store instanceof DirectoryStore) || process.platform === 'win32') return false;
  const { uid, gid, mode } = await stat(store.name);
  return uid === 0 && (mode & (gid === 0 ? 0o002 : 0o022)) === 0;
}
