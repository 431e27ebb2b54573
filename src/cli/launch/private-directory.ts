import { lstatSync, realpathSync, type Stats } from 'node:fs';
import { dirname } from 'node:path';
import { createDirectories } from '../../io/directories/index.ts';

const writableByOthers = 0o022;
const sticky = 0o1000;

/** Returns true if the user owns the file or directory and no other user can write to it. */
export const isPrivate = ({ uid, mode }: Stats): boolean =>
  uid === process.geteuid?.() && (mode & writableByOthers) === 0;

/**
 * Returns the real path of a directory whose contents only this user and root can change.
 *
 * @throws Error if the directory is missing, or if another user could change or replace it.
 */
export function resolvePrivateDirectory(path: string): string {
  const real = resolveTrustedPath(path);
  const stats = lstatSync(real);
  if (!stats.isDirectory() || !isPrivate(stats)) throw new Error(`${real} is not private`);
  return real;
}

/**
 * Creates the directory, and its parent if `createsParent` is set. Creates nothing in a directory
 * of another user, such as the home directory that `sudo` may pass on.
 */
export function createPrivateDirectory(path: string, createsParent: boolean): void {
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
  if (createsParent) createPrivateDirectory(dirname(path), false);
  resolveTrustedPath(dirname(path));
  createDirectories(path, 0o700);
}

/** Resolves symbolic links, and verifies that no other user controls a part of either path. */
function resolveTrustedPath(path: string): string {
  const real = realpathSync.native(path);
  for (const start of new Set([path, real])) {
    for (let part = start; ; part = dirname(part)) {
      if (!isTrusted(lstatSync(part))) throw new Error(`another user can change ${part}`);
      if (part === dirname(part)) break;
    }
  }
  return real;
}

function isTrusted(stats: Stats): boolean {
  if (stats.uid !== 0 && stats.uid !== process.geteuid?.()) return false;
  // In a sticky directory such as /tmp, only its owner can remove or rename an entry.
  const isSticky = (stats.mode & sticky) !== 0;
  return stats.isSymbolicLink() || isSticky || (stats.mode & writableByOthers) === 0;
}
