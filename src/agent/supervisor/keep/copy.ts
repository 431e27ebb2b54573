import {
  closeSync,
  constants,
  copyFileSync,
  mkdirSync,
  openSync,
  readSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import type { Process } from '../processes.ts';
import { at, type Found, filesIn, ownFolder } from './scan.ts';
import { whileStill } from './still.ts';

/** A point-in-time snapshot of a directory. */
export type Copied = {
  readonly found: readonly Found[];
  /** Maps the path of each selected file to its copy. */
  readonly copies: ReadonlyMap<string, string>;
};

export const copiesFolder = (root: string): string => join(root, ownFolder, 'copy');

/**
 * Copies the files that `isWanted` selects while the program is paused. Returns `null` if the pause
 * would be too long.
 */
export function copyStill(
  root: string,
  excluded: readonly string[],
  processes: () => readonly Process[],
  isWanted: (one: Found) => boolean,
): Copied | null {
  const folder = copiesFolder(root);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return whileStill(processes, (endMs) => {
    const found: Found[] = [];
    for (const one of filesIn(root, excluded)) {
      if (found.push(one) % 256 === 0 && performance.now() >= endMs) return null;
    }
    const copies = new Map<string, string>();
    for (const one of found) {
      if (one.kind !== 'file' || !isWanted(one)) continue;
      const copy = join(folder, String(copies.size));
      if (!copyFile(at(root, one.path), copy, endMs)) return null;
      copies.set(one.path, copy);
    }
    return { found, copies };
  });
}

const buffer = Buffer.allocUnsafeSlow(limits.keptPartBytes);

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
      for (let place = 0; ; ) {
        if (performance.now() >= endMs) return false;
        const got = readSync(source, buffer, 0, buffer.length, place);
        if (got === 0) return true;
        writeSync(target, buffer, 0, got, place);
        place += got;
      }
    } finally {
      closeSync(target);
    }
  } finally {
    closeSync(source);
  }
}
