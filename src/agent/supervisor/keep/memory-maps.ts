// A write through a shared memory map updates the file's times only if its page was clean. A stamp
// therefore reveals later writes only if the file was flushed between the scan and the read.
import { open, readFile } from 'node:fs/promises';
import { getErrorCode } from '../../../base/index.ts';
import type { ProcessInfo } from '../processes.ts';
import type { DirectorySnapshot } from './copy.ts';
import { getStampInode, joinRawPath, type ScannedFile } from './scan.ts';

/** Matches a shared, writable mapping in /proc/PID/maps, and captures its inode. */
const sharedMapping = /^\S+ .w.s \S+ \S+ (\d+)/gm;

/** Flushes those of `files` that one of the processes may write through a memory map. */
export async function flushMappedFiles(
  root: string,
  files: readonly ScannedFile[],
  processes: readonly ProcessInfo[],
): Promise<void> {
  const inodes = new Set<number>();
  for (const { pid } of processes) {
    // The process may have exited, and some systems have no /proc.
    const maps = await readFile(`/proc/${pid}/maps`, 'latin1').catch(() => '');
    for (const [, inode] of maps.matchAll(sharedMapping)) inodes.add(Number(inode));
  }
  if (inodes.size === 0) return;
  for (const { kind, path, stamp } of files) {
    if (kind === 'file' && inodes.has(getStampInode(stamp))) await flush(joinRawPath(root, path));
  }
}

async function flush(path: string | Buffer): Promise<void> {
  try {
    const file = await open(path, 'r');
    await file.datasync().finally(() => file.close());
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR'].includes(getErrorCode(error))) throw error;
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
