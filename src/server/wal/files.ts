import { assert, ClusterError, getErrorCode, sameBytes } from '../../base/index.ts';
import type { Disk, DiskFile, ReadableFile } from '../../io/interfaces/index.ts';
import { corruptError, type Damage } from './recovery/corrupt.ts';
import { tryRead } from './recovery/unreadable.ts';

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

export const isFileMissing = (error: unknown): boolean =>
  error instanceof ClusterError && getErrorCode(error.cause) === 'ENOENT';

/** Returns the error of a full disk, for a write that is not even attempted. */
export function noSpaceError(message: string): ClusterError {
  const cause = Object.assign(new Error(message), { code: 'ENOSPC' });
  return new ClusterError('ERR_DISK_FAILED', message, { cause });
}

/** Runs `use`, and creates a subdirectory again if something else has removed it. */
async function inDirectory<T>(disk: Disk, directory: string, use: () => Promise<T>): Promise<T> {
  try {
    return await use();
  } catch (error) {
    if (!isFileMissing(error) || !(await disk.exists(''))) throw error;
    await disk.makeDirectory(directory);
    return use();
  }
}

/** Syncs a subdirectory, which is created if it is missing. */
export const syncSubdirectory = (disk: Disk, directory: string): Promise<void> =>
  inDirectory(disk, directory, () => disk.syncDirectory(directory));

export const describeChange = (file: string, found: string): Damage => ({
  file,
  offset: 0,
  expected: 'the file that this node wrote',
  found,
});

/**
 * Checks the file that a restart would find at `path`, which need not be the one that is open.
 * `hasContents` is called if it has at least `bytesMin` bytes.
 */
export async function findChange(
  disk: Disk,
  path: string,
  bytesMin: number,
  hasContents: (file: DiskFile) => Promise<boolean> = async () => true,
): Promise<Damage | null> {
  const found = await tryRead(async () => {
    const file = await disk.open(path, 'poll');
    if (file === null) return 'no file';
    return withFile(file, async () => {
      const size = await file.size();
      if (size < bytesMin) return `${size} of ${bytesMin} bytes`;
      return (await hasContents(file)) ? null : 'other contents';
    });
  });
  return found === null ? null : describeChange(path, found);
}

export const findDifference = (
  disk: Disk,
  path: string,
  bytes: Uint8Array,
): Promise<Damage | null> =>
  findChange(disk, path, bytes.length, async (file) =>
    sameBytes(await file.read(0, bytes.length), bytes),
  );

export async function createFile(disk: Disk, path: string): Promise<DiskFile> {
  const file = await inDirectory(disk, parentDirectory(path), () => disk.open(path, 'create'));
  assert(file !== null, 'a newly created file must be open');
  return file;
}

/**
 * Writes a temporary file and renames it into place, so that a crash leaves either the old or the
 * new contents.
 */
export async function writeAtomically(
  disk: Disk,
  path: string,
  bytes: Uint8Array,
  tempPath = `${path}.part`,
): Promise<void> {
  await disk.remove(tempPath);
  await withFile(await createFile(disk, tempPath), async (file) => {
    await file.write(0, [bytes]);
    await file.sync();
  });
  try {
    await disk.rename(tempPath, path);
  } catch (error) {
    if (!isFileMissing(error)) throw error;
    // Something else removed the temporary file.
    return writeAtomically(disk, path, bytes, tempPath);
  }
  await syncRename(disk, tempPath, path);
}

const copyChunkBytes = 1024 * 1024;

export async function copyBytes(source: ReadableFile, target: DiskFile): Promise<void> {
  const size = await source.size();
  for (let at = 0; at < size; at += copyChunkBytes) {
    await target.write(at, [await source.read(at, Math.min(copyChunkBytes, size - at))]);
  }
  await target.sync();
}

/** Makes a rename durable. */
export async function syncRename(disk: Disk, from: string, to: string): Promise<void> {
  await disk.syncDirectory(parentDirectory(to));
  if (parentDirectory(from) !== parentDirectory(to))
    await syncSubdirectory(disk, parentDirectory(from));
}

/** Returns the parent directory of a path, or `''` at the top level. */
export const parentDirectory = (path: string): string =>
  path.includes('/') ? path.slice(0, path.lastIndexOf('/')) : '';
