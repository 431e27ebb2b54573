import { assert } from '../../base/index.ts';
import type { Disk, DiskFile } from '../../io/interfaces/index.ts';
import { corruptError } from './recovery/corrupt.ts';

/** Calls `use` with `file` and closes the file afterwards, even on failure. */
export async function withFile<T>(file: DiskFile, use: (file: DiskFile) => Promise<T>): Promise<T> {
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

/**
 * Opens a file that is expected to exist.
 * @throws ERR_DISK_CORRUPT if it is missing. Recovery at the next start determines whether data was
 * lost.
 */
export async function openExisting(
  disk: Disk,
  path: string,
  mode: 'read' | 'write',
): Promise<DiskFile> {
  const file = await disk.open(path, mode);
  if (file !== null) return file;
  throw corruptError(
    { file: path, offset: 0, expected: 'the file that was just listed', found: 'no file' },
    'restart the node and check the disk',
  );
}

export async function createFile(disk: Disk, path: string): Promise<DiskFile> {
  const file = await disk.open(path, 'create');
  assert(file !== null, 'a newly created file must be open');
  return file;
}

/**
 * Writes a temporary file and renames it into place, so that a crash leaves either the old or the
 * new contents.
 */
export async function writeAtomically(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const tempPath = `${path}.part`;
  await disk.remove(tempPath);
  await withFile(await createFile(disk, tempPath), async (file) => {
    await file.write(0, [bytes]);
    await file.sync();
  });
  await disk.rename(tempPath, path);
  await disk.syncDirectory(parentDirectory(path));
}

/** Returns the parent directory of a path, or `''` at the top level. */
export const parentDirectory = (path: string): string =>
  path.includes('/') ? path.slice(0, path.lastIndexOf('/')) : '';
