// A write through a shared memory map updates the file's times only if its page was clean. A stamp
// therefore reveals later writes only if the file was flushed between the scan and the read.
import { open } from 'node:fs/promises';
import { getErrorCode } from '../../../base/index.ts';
import type { DirectorySnapshot } from './copy.ts';
import { syncDisk } from './metadata.ts';
import { joinRawPath, type ScannedFile } from './scan.ts';

/** Above this, it is quicker to flush the whole file system. */
const separateFlushesMax = 256;

export async function flushFiles(root: string, scanned: readonly ScannedFile[]): Promise<void> {
  const files = scanned.filter(({ bytes, stamp }) => bytes > 0 && stamp !== '');
  if (files.length > separateFlushesMax) return syncDisk(root);
  for (const { path } of files) {
    try {
      const file = await open(joinRawPath(root, path), 'r');
      await file.datasync().finally(() => file.close());
    } catch (error) {
      // The read that follows handles a file that is gone or unreadable.
      if (getErrorCode(error) === 'EIO') throw error;
    }
  }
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
