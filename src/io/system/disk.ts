import { access, mkdir, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { assert, ClusterError } from '../../base/index.ts';
import { inheritOwner } from '../directories/index.ts';
import type { Disk } from '../interfaces/index.ts';
import { diskFailedError, systemErrorCode } from './failure.ts';
import { openFile } from './file.ts';
import { createFreeSpaceReader, isCopyOnWrite } from './free-space.ts';
import { type DirectoryLock, type LockTimes, lockFile } from './lock.ts';
import { retryWhileOutOfFiles } from './open-files.ts';
import { RangeReader } from './range-reader.ts';

const renameAttemptsMax = 100;
const renameRetryMs = 50;

/**
 * Opens a directory as a `Disk`, creating it if necessary.
 *
 * @throws ERR_DISK_FAILED
 */
export async function openDisk(directory: string, lockTimes?: LockTimes): Promise<Disk> {
  const root = resolve(directory);
  const at = (path: string): string => {
    assert(
      !path.startsWith('/') && !path.split('/').includes('..'),
      'a path must stay inside the data directory',
    );
    return join(root, path);
  };
  await createDirectoryDurably(root);
  await requireDirectory(root);
  const freeBytes = createFreeSpaceReader(root);
  const rangeReader = new RangeReader();
  let lock: DirectoryLock | null = null;
  // Every modification checks the lock first, so that a process that has lost it stops writing.
  const assertHeld = () => lock?.assertHeld();
  const change = async (operation: string, path: string, run: () => Promise<void>) => {
    assertHeld();
    await withDiskErrors(operation, path, run);
  };
  return {
    name: root,
    isCopyOnWrite: await isCopyOnWrite(root),
    open: (path, how) => openFile(at(path), how, assertHeld),
    list: (path) => listSorted(at(path)),
    exists: (path) => pathExists(at(path)),
    makeDirectory: (path) => change('make', at(path), () => createDirectoryDurably(at(path))),
    rename: (from, to) => change('rename', at(from), () => renameWhenClosed(at(from), at(to))),
    remove: (path) =>
      change('remove', at(path), () => rm(at(path), { recursive: true, force: true })),
    syncDirectory: (path) => syncDirectory(at(path)),
    readRanges: (ranges) => rangeReader.read(ranges),
    getFreeBytes: async () => {
      // This is polled every second, so an idle node also notices that it has lost the lock.
      assertHeld();
      return withDiskErrors('check the free space on', root, freeBytes);
    },
    lock: async (path, takeoverMarker) => {
      const mark = takeoverMarker ? () => createEmptyFile(at(takeoverMarker)) : undefined;
      lock = await lockFile(at(path), lockTimes, mark);
      return lock;
    },
  };
}

async function withDiskErrors<T>(
  operation: string,
  path: string,
  run: () => Promise<T>,
): Promise<T> {
  try {
    return await retryWhileOutOfFiles(run);
  } catch (error) {
    throw diskFailedError(operation, path, error);
  }
}

/** On Windows, a rename fails while another program, such as a virus scanner, has either file open. */
async function renameWhenClosed(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await rename(from, to);
    } catch (error) {
      const isBusy = ['EPERM', 'EACCES', 'EBUSY'].includes(systemErrorCode(error));
      if (process.platform !== 'win32' || !isBusy || attempt === renameAttemptsMax) throw error;
    }
    await pause(renameRetryMs);
  }
}

async function createEmptyFile(path: string): Promise<void> {
  if (await pathExists(path)) return;
  await writeFile(path, '', { mode: 0o600 });
  await inheritOwner(path);
}

async function listSorted(path: string): Promise<readonly string[]> {
  try {
    return (await retryWhileOutOfFiles(() => readdir(path))).sort();
  } catch (error) {
    if (systemErrorCode(error) === 'ENOENT') return [];
    throw diskFailedError('list', path, error);
  }
}

async function pathExists(path: string): Promise<boolean> {
  try {
    await access(path);
    return true;
  } catch (error) {
    if (systemErrorCode(error) === 'ENOENT') return false;
    throw diskFailedError('access', path, error);
  }
}

async function requireDirectory(path: string): Promise<void> {
  const stats = await withDiskErrors('access', path, () => stat(path));
  if (stats.isDirectory()) return;
  throw new ClusterError('ERR_DISK_FAILED', `Cannot use "${path}" as a directory: it is a file`);
}

/** Creates missing directories and syncs the parent of each, which makes its name durable. */
async function createDirectoryDurably(path: string): Promise<void> {
  const missing: string[] = [];
  for (let directory = path; !(await pathExists(directory)); directory = dirname(directory))
    missing.unshift(directory);
  for (const directory of missing) {
    await withDiskErrors('make', directory, () => makeDirectory(directory));
    await syncDirectory(dirname(directory));
  }
}

/** Avoids `recursive`, which retries forever where directories cannot be created, as in /proc. */
async function makeDirectory(path: string): Promise<void> {
  try {
    await mkdir(path, 0o700);
    await inheritOwner(path);
  } catch (error) {
    // Another caller may be creating the same path concurrently.
    if (systemErrorCode(error) !== 'EEXIST') throw error;
  }
}

async function syncDirectory(path: string): Promise<void> {
  // Windows rejects this with EPERM. NTFS journals changes to directories.
  if (process.platform === 'win32') return;
  await withDiskErrors('sync directory', path, async () => {
    await using directory = await open(path, 'r');
    await directory.sync();
  });
}
