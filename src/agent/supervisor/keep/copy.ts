import { closeSync, constants, copyFileSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import { createDirectories } from '../../../io/directories/index.ts';
import type { ProcessInfo } from '../processes.ts';
import { whilePaused } from './pause.ts';
import { joinRawPath, metadataDirectory, type ScannedFile, walkFiles } from './scan.ts';

/** A point-in-time snapshot of a directory. */
export type DirectorySnapshot = {
  readonly found: readonly ScannedFile[];
  /** Maps the path of each selected file to its copy. */
  readonly copies: ReadonlyMap<string, string>;
};

export const copiesDirectory = (root: string): string => join(root, metadataDirectory, 'copy');

/**
 * Copies the files that `isWanted` selects while the program is paused. Returns `null` if the pause
 * would be too long.
 */
export function copyWhilePaused(
  root: string,
  excluded: readonly string[],
  processes: () => readonly ProcessInfo[],
  isWanted: (file: ScannedFile) => boolean,
): DirectorySnapshot | null {
  const directory = copiesDirectory(root);
  rmSync(directory, { recursive: true, force: true });
  createDirectories(directory, 0o700);
  return whilePaused(processes, (endMs) => {
    const found: ScannedFile[] = [];
    for (const file of walkFiles(root, excluded)) {
      if (found.push(file) % 256 === 0 && performance.now() >= endMs) return null;
    }
    const copies = new Map<string, string>();
    for (const file of found) {
      if (file.kind !== 'file' || !isWanted(file)) continue;
      const copy = join(directory, String(copies.size));
      if (!copyFile(joinRawPath(root, file.path), copy, endMs)) return null;
      copies.set(file.path, copy);
    }
    return { found, copies };
  });
}

const buffer = Buffer.allocUnsafeSlow(limits.keptChunkBytes);

/** Returns false if the copy did not finish by `endMs`. */
function copyFile(from: string | Buffer, to: string, endMs: number): boolean {
  try {
    // Try a reflink first, which is nearly instant.
    copyFileSync(from, to, constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch {
    // Most file systems do not support reflinks.
  }
  const source = openSync(from, 'r');
  try {
    const target = openSync(to, 'w', 0o600);
    try {
      for (let position = 0; ; ) {
        if (performance.now() >= endMs) return false;
        const bytesRead = readSync(source, buffer, 0, buffer.length, position);
        if (bytesRead === 0) return true;
        writeSync(target, buffer, 0, bytesRead, position);
        position += bytesRead;
      }
    } finally {
      closeSync(target);
    }
  } finally {
    closeSync(source);
  }
}
