// Offline operations on a data directory.
import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ClusterError, diagnoseSecret } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { openDisk } from '../../io/system/index.ts';
import { checkDataDir, type DataDirReport } from '../wal/index.ts';

/**
 * Reads and checks the whole directory without modifying it. Holds the lock if the disk is
 * writable. `read` receives byte counts as progress.
 *
 * @throws ERR_LOCKED if a node is using the directory; ERR_BAD_ARGUMENT if it does not exist.
 */
export async function checkDataDirectory(
  directory: string,
  read: (bytes: number) => void = () => undefined,
): Promise<DataDirReport> {
  const disk = await openExistingDirectory(directory);
  const lock = await disk.lock('lock').catch((error: unknown) => {
    // Continue without the lock. No process holds it, and an unwritable disk is a typical reason
    // for a check.
    if (error instanceof ClusterError && error.code === 'ERR_DISK_FAILED') return null;
    throw error;
  });
  try {
    return await checkDataDir(withReadCounter(disk, read));
  } finally {
    await lock?.release();
  }
}

const withReadCounter = (disk: Disk, onRead: (bytes: number) => void): Disk => ({
  ...disk,
  open: async (path, how) => {
    const file = await disk.open(path, how);
    if (file === null) return null;
    const read: typeof file.read = async (position, length) => {
      const bytes = await file.read(position, length);
      onRead(bytes.length);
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
export async function openExistingDirectory(directory: string): Promise<Disk> {
  const path = resolve(directory);
  const stats = await stat(path).catch(() => null);
  if (stats === null) throw badDirectoryError(directory, 'it does not exist');
  return openDisk(path);
}

/**
 * Rejects the parent of other nodes' data directories. A node started there by mistake would
 * bootstrap a second cluster.
 *
 * @throws ERR_BAD_ARGUMENT listing those directories.
 */
export async function rejectParentDirectory(directory: string): Promise<void> {
  const names = await readdir(directory).catch((): string[] => []);
  if (names.includes('node')) return;
  const nodes = names.filter((name) =>
    ['node', 'state'].every((file) => existsSync(join(directory, name, file))),
  );
  if (nodes.length === 0) return;
  const reason = `it contains the data directories ${nodes.join(', ')}: choose one of them, or an empty directory`;
  throw badDirectoryError(directory, reason);
}

/**
 * Explains why the name of a directory that does not exist yet looks like a mistake, or returns
 * `null`.
 */
export const explainSuspiciousName = (directory: string): string | null =>
  existsSync(directory) ? null : diagnoseSecret(directory);

const badDirectoryError = (directory: string, reason: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', `Cannot use "${directory}" as a data directory: ${reason}`);
