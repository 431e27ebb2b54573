// A data folder without a node on it.
import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ClusterError, oddityOf } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { openDisk } from '../../io/system/index.ts';
import { checkFolder, type FolderReport } from '../wal/index.ts';

/**
 * Reads the whole folder and changes nothing in it; the lock is held meanwhile, where it can be written. `read` is told of bytes as they come.
 *
 * @throws ERR_LOCKED when a node runs on it; ERR_BAD_ARGUMENT when there is no such folder.
 */
export async function checkDataFolder(
  folder: string,
  read: (bytes: number) => void = () => undefined,
): Promise<FolderReport> {
  const disk = await existing(folder);
  const lock = await disk.lock('lock').catch((error: unknown) => {
    // Nobody holds it, and a disk that takes no writes any more is what people look at.
    if (error instanceof ClusterError && error.code === 'ERR_DISK_FAILED') return null;
    throw error;
  });
  try {
    return await checkFolder(counted(disk, read));
  } finally {
    await lock?.release();
  }
}

const counted = (disk: Disk, told: (bytes: number) => void): Disk => ({
  ...disk,
  open: async (path, how) => {
    const file = await disk.open(path, how);
    if (file === null) return null;
    const read: typeof file.read = async (position, length) => {
      const bytes = await file.read(position, length);
      told(bytes.length);
      return bytes;
    };
    return {
      read,
      size: () => file.size(),
      write: (position, parts) => file.write(position, parts),
      sync: () => file.sync(),
      truncate: (size) => file.truncate(size),
      close: () => file.close(),
    };
  },
});

/** Opening a folder makes it; looking at one must not. */
export async function existing(folder: string): Promise<Disk> {
  const path = resolve(folder);
  const found = await stat(path).catch(() => null);
  if (found === null) throw noFolder(folder, 'it does not exist');
  return openDisk(path);
}

/**
 * A new node in the folder above those of others, which was named by mistake, would found a second cluster.
 *
 * @throws ERR_BAD_ARGUMENT with the names of their folders.
 */
export async function refuseFolderOfFolders(folder: string): Promise<void> {
  const names = await readdir(folder).catch((): string[] => []);
  if (names.includes('node')) return;
  const nodes = names.filter((name) =>
    ['node', 'state'].every((file) => existsSync(join(folder, name, file))),
  );
  if (nodes.length === 0) return;
  const why = `it contains those of nodes, ${nodes.join(', ')}: name one of them, or an empty folder`;
  throw noFolder(folder, why);
}

/** Why a folder that is to be made may not be the one that was meant; `null`: it looks well. */
export const oddName = (folder: string): string | null =>
  existsSync(folder) ? null : oddityOf(folder);

const noFolder = (folder: string, why: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', `Cannot use "${folder}" as a data folder: ${why}`);
