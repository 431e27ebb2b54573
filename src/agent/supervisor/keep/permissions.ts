// Restores modes and owners. Without root, a directory can only be moved or emptied while it is
// writable, so read-only directories get their mode after they have been moved into place.

import { chmodSync, lchownSync, lstatSync } from 'node:fs';
import { getErrorCode } from '../../../base/index.ts';
import type { SaveManifest } from './save-list.ts';
import { type FilePermissions, joinRawPath, readPermissions } from './scan.ts';

/** Paths are relative to the kept directory; the empty path is the directory itself. */
export type PathPermissions = FilePermissions & { readonly path: string };

const ownerAccess = 0o700;

export function setPermissions(path: string | Buffer, { gid, mode, uid }: FilePermissions): void {
  if (process.getuid?.() === 0) lchownSync(path, uid, gid);
  chmodSync(path, mode);
}

/** Gives the owner full access if `path` is a directory. Returns false if it is not one. */
export function makeWritable(path: string | Buffer): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() !== true) return false;
  if (stats.uid === process.getuid?.() && (stats.mode & ownerAccess) !== ownerAccess) {
    chmodSync(path, (stats.mode & 0o7777) | ownerAccess);
  }
  return true;
}

/** Returns the permissions that have to be set after a loaded save has been moved into `root`. */
export function finalPermissions(root: string, list: SaveManifest): readonly PathPermissions[] {
  const readOnly = list.entries.filter(
    ({ kind, mode, path }) =>
      kind === 'folder' && !path.includes('/') && (mode & ownerAccess) !== ownerAccess,
  );
  const all = [...readOnly, { path: '', ...(list.root ?? readPermissions(root)) }];
  return all.map(({ gid, mode, path, uid }) => ({ path, mode, uid, gid }));
}

/** Skips what this user may not change, such as a mount point that belongs to root. */
export function applyPermissions(root: string, all: readonly PathPermissions[]): void {
  for (const one of all) {
    try {
      setPermissions(joinRawPath(root, one.path), one);
    } catch (error) {
      if (!['EPERM', 'EINVAL', 'ENOTSUP', 'ENOENT'].includes(getErrorCode(error))) throw error;
    }
  }
}

/**
 * Returns text to append to the log line about a load, if the directory did not get its saved mode.
 */
export function permissionsWarning(root: string, list: SaveManifest): string {
  const { mode } = readPermissions(root);
  if (list.root === undefined || list.root.mode === mode) return '';
  return `; its mode is ${mode.toString(8)}, and this user may not change it to the saved ${list.root.mode.toString(8)}`;
}
