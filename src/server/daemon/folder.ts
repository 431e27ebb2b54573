// Offline operations on a data directory.
import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ClusterError, oddityOf } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { openDisk } from '../../io/system/index.ts';
import { checkFolder, type FolderReport } from '../wal/index.ts';

/**
 * Reads and checks the whole directory without modifying it. Holds the lock if the disk is
 * writable. `read` receives byte counts as progress.
 *
 * @throws ERR_LOCKED if a node is using the directory; ERR_BAD_ARGUMENT if it does not exist.
 */
export async function checkDataFolder(
  folder: string,
  read: (bytes: number) => void = () => undefined,
): Promise<FolderReport> {
  const disk = await existing(folder);
  const lock = await disk.lock('lock').catch((error: unknown) => {
    // Continue without the lock. No process holds it, and an unwritable disk is a typical reason
    // for a check.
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

/** Opens a directory that must already exist. `openDisk` alone would create it. */
export async function existing(folder: string): Promise<Disk> {
  const path = resolve(folder);
  const found = await stat(path).catch(() => null);
  if (found === null) throw noFolder(folder, 'it does not exist');
  return openDisk(path);
}

/**
 * Rejects the parent of other nodes' data directories. A node started there by mistake would
 * bootstrap a second cluster.
 *
 * @throws ERR_BAD_ARGUMENT listing those directories.
 */
export async function refuseFolderOfFolders(folder: string): Promise<void> {
  const names = await readdir(folder).catch((): string[] => []);
  if (names.includes('node')) return;
  const nodes = names.filter((name) =>
    ['node', 'state'].every((file) => existsSync(join(folder, name, file))),
  );
  if (nodes.length === 0) return;
  const why = `it contains the data directories ${nodes.join(', ')}: choose one of them, or an empty directory`;
  throw noFolder(folder, why);
}

/**
 * Explains why the name of a directory that does not exist yet looks like a mistake, or returns
 * `null`.
 */
export const oddName = (folder: string): string | null =>
  existsSync(folder) ? null : oddityOf(folder);

const noFolder = (folder: string, why: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', `Cannot use "${folder}" as a data directory: ${why}`);
