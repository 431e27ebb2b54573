// Offline operations on a data directory.
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { ClusterError, diagnoseSecret, getAdvice, type ServerProgram } from '../../base/index.ts';
import { describeOtherOwner, findOtherOwner } from '../../io/directories/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { openDisk, readWhileUnlocked, systemErrorCode } from '../../io/system/index.ts';
import { checkDataDir, type DataDirReport } from '../wal/index.ts';
import { explainMistakenDirectory } from './mistaken-directory.ts';

/**
 * Reads and checks the whole directory without modifying it. `read` receives byte counts as progress.
 *
 * @throws ERR_LOCKED if a node is using the directory; ERR_BAD_ARGUMENT if it does not exist.
 */
export function checkDataDirectory(
  directory: string,
  read: (bytes: number) => void = () => undefined,
): Promise<DataDirReport> {
  return readDataDirectory(directory, (disk) => checkDataDir(withReadCounter(disk, read)));
}

/** Calls `read` with a directory that no node is using. @throws like `checkDataDirectory` */
export async function readDataDirectory<T>(
  directory: string,
  read: (disk: Disk) => Promise<T>,
): Promise<T> {
  const disk = await openExistingDirectory(directory);
  return readWhileUnlocked(resolve(directory, 'lock'), () => read(disk));
}

function withReadCounter(disk: Disk, onRead: (bytes: number) => void): Disk {
  const { readRanges } = disk;
  return {
    ...disk,
    open: async (path, how) => {
      const file = await disk.open(path, how);
      if (file === null) return null;
      const readUncounted = file.read.bind(file);
      const read: typeof file.read = async (position, length) => {
        const bytes = await readUncounted(position, length);
        onRead(bytes.length);
        return bytes;
      };
      // `readRanges` needs the disk's own object, so a wrapper would not do.
      return Object.assign(file, { read });
    },
    ...(readRanges && {
      readRanges: (ranges) => {
        onRead(ranges.reduce((sum, { length }) => sum + length, 0));
        return readRanges(ranges);
      },
    }),
  };
}

/** Opens a directory that must already exist. `openDisk` alone would create it. */
export async function openExistingDirectory(directory: string): Promise<Disk> {
  if (!(await exists(directory))) throw badDirectoryError(directory, 'it does not exist');
  return openDisk(directory);
}

/**
 * Verifies that the node will own what a command writes to the directory, which may be missing.
 *
 * @throws ERR_BAD_ARGUMENT naming the user that must run the command.
 */
export async function requireDirectoryOwner(directory: string): Promise<void> {
  const uid = (await exists(directory)) ? await findOtherOwner(directory) : null;
  if (uid !== null) throw badDirectoryError(directory, describeOtherOwner(resolve(directory), uid));
}

/** @throws ERR_BAD_ARGUMENT if this user may not enter a directory on the path. */
async function exists(directory: string): Promise<boolean> {
  try {
    await stat(directory);
    return true;
  } catch (error) {
    if (systemErrorCode(error) !== 'EACCES') return false;
    // With DynamicUser, systemd hides the state directory even from the service's own user.
    const reason = `this user cannot reach it; run the command as root, which creates files for the directory's owner`;
    throw badDirectoryError(directory, reason);
  }
}

/**
 * Rejects a directory whose data a new node would ignore, such as etcd's or the parent of other
 * nodes' directories.
 *
 * @throws ERR_BAD_ARGUMENT with the remedy.
 */
export async function rejectMistakenDirectory(
  directory: string,
  program?: ServerProgram,
): Promise<void> {
  const reason = await explainMistakenDirectory(directory, getAdvice(program));
  if (reason !== null) throw badDirectoryError(directory, reason);
}

/**
 * Explains why the name of a directory that does not exist yet looks like a mistake, or returns
 * `null`.
 */
export const explainSuspiciousName = (directory: string): string | null =>
  existsSync(directory) ? null : diagnoseSecret(directory);

const badDirectoryError = (directory: string, reason: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', `Cannot use "${directory}" as a data directory: ${reason}`);
