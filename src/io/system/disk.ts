import { access, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { assert, ClusterError } from '../../base/index.ts';
import type { Disk } from '../interfaces/index.ts';
import { codeOf, diskFailed } from './failure.ts';
import { openFile } from './file.ts';
import { freeSpaceAt } from './free-space.ts';
import { type FolderLock, lockFile } from './lock.ts';
import { whenOneIsFree } from './open-files.ts';

/**
 * Opens a directory as a `Disk`, creating it if necessary.
 *
 * @throws ERR_DISK_FAILED
 */
export async function openDisk(folder: string): Promise<Disk> {
  const root = resolve(folder);
  const at = (path: string): string => {
    assert(
      !path.startsWith('/') && !path.split('/').includes('..'),
      'a path must stay inside the data directory',
    );
    return join(root, path);
  };
  await makeDurably(root);
  await refuseFile(root);
  const freeBytes = freeSpaceAt(root);
  let lock: FolderLock | null = null;
  // Every modification checks the lock first, so that a process that has lost it stops writing.
  const assertHeld = () => lock?.assertHeld();
  const change = async (operation: string, path: string, run: () => Promise<void>) => {
    assertHeld();
    await guarded(operation, path, run);
  };
  return {
    name: root,
    open: (path, how) => openFile(at(path), how, assertHeld),
    list: (path) => listSorted(at(path)),
    exists: (path) => isThere(at(path)),
    makeFolder: (path) => change('make', at(path), () => makeDurably(at(path))),
    rename: (from, to) => change('rename', at(from), () => rename(at(from), at(to))),
    remove: (path) =>
      change('remove', at(path), () => rm(at(path), { recursive: true, force: true })),
    syncFolder: (path) => syncFolder(at(path)),
    free: async () => {
      // This is polled every second, so an idle node also notices that it has lost the lock.
      assertHeld();
      return guarded('check the free space on', root, freeBytes);
    },
    lock: async (path) => {
      lock = await lockFile(at(path));
      return lock;
    },
  };
}

async function guarded<T>(operation: string, path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await whenOneIsFree(run);
  } catch (error) {
    throw diskFailed(operation, path, error);
  }
}

async function listSorted(path: string): Promise<readonly string[]> {
  try {
    return (await whenOneIsFree(() => readdir(path))).sort();
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return [];
    throw diskFailed('list', path, error);
  }
}

async function isThere(path: string): Promise<boolean> {
  try {
    await access(path);
    return true;
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false;
    throw diskFailed('access', path, error);
  }
}

async function refuseFile(path: string): Promise<void> {
  const found = await guarded('access', path, () => stat(path));
  if (found.isDirectory()) return;
  throw new ClusterError('ERR_DISK_FAILED', `Cannot use "${path}" as a directory: it is a file`);
}

/** Creates missing directories and syncs the parent of each, which makes its name durable. */
async function makeDurably(path: string): Promise<void> {
  const missing: string[] = [];
  for (let folder = path; !(await isThere(folder)); folder = dirname(folder))
    missing.unshift(folder);
  for (const folder of missing) {
    await guarded('make', folder, () => makeFolder(folder));
    await syncFolder(dirname(folder));
  }
}

/** Avoids `recursive`, which retries forever where directories cannot be created, as in /proc. */
async function makeFolder(path: string): Promise<void> {
  try {
    await mkdir(path);
  } catch (error) {
    // Another caller may be creating the same path concurrently.
    if (codeOf(error) !== 'EEXIST') throw error;
  }
}

async function syncFolder(path: string): Promise<void> {
  await guarded('sync directory', path, async () => {
    const folder = await open(path, 'r');
    try {
      await folder.sync();
    } finally {
      await folder.close();
    }
  });
}
