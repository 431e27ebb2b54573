// A write through a shared memory map updates the file's times only if its page was clean. A stamp
// therefore reveals later writes only if the file was flushed between the scan and the read.
import { getErrorCode } from '../../../base/index.ts';
import type { DirectorySnapshot } from './copy.ts';
import { flushPaths } from './flush.ts';
import type { ScannedFile } from './scan.ts';

/**
 * Flushes the wanted files. Returns `scanned` without the stamps of those that could not be
 * flushed, so that the next save reads them again.
 */
export async function flushOrClearStamps(
  root: string,
  scanned: readonly ScannedFile[],
  isWanted: (file: ScannedFile) => boolean,
  signal: AbortSignal | null,
): Promise<readonly ScannedFile[]> {
  const files = scanned.filter((file) => file.bytes > 0 && file.stamp !== '' && isWanted(file));
  const { errorByPath, reachedCount } = await flushPaths(
    root,
    files.map(({ path }) => path),
    signal,
  );
  // After an I/O error, a read may return the old contents.
  for (const error of errorByPath.values()) if (getErrorCode(error) === 'EIO') throw error;
  let next = 0;
  return scanned.map((file) => {
    if (file !== files[next]) return file;
    const isFlushed = next++ < reachedCount && !errorByPath.has(file.path);
    return isFlushed ? file : { ...file, stamp: '' };
  });
}

/**
 * Clears the stamps of copied files that changed after the scan `flushed`, so that the next save
 * reads them again.
 */
export function clearNewerStamps(
  { copyByPath, scannedFiles }: DirectorySnapshot,
  flushed: readonly ScannedFile[],
): readonly ScannedFile[] {
  const stamps = new Set(
    flushed.filter(({ path }) => copyByPath.has(path)).map(({ stamp }) => stamp),
  );
  return scannedFiles.map((file) =>
    copyByPath.has(file.path) && !stamps.has(file.stamp) ? { ...file, stamp: '' } : file,
  );
}
