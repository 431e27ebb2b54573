// Removes the access of the group and of other users. Every failure is ignored, because the files of
// a mounted volume often belong to another user, and some file systems have no modes.
import { chmod, lstat, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';

const othersAccess = 0o077;
const sticky = 0o1000;

/** Leaves a directory that is meant for all users, such as /tmp, unchanged. */
export async function makePrivate(path: string): Promise<void> {
  const mode = (await stat(path).catch(() => null))?.mode ?? 0;
  if (process.platform === 'win32' || (mode & othersAccess) === 0 || (mode & sticky) !== 0) return;
  await chmod(path, mode & 0o7777 & ~othersAccess).catch(() => {});
}

/** Follows no links, and does not enter a directory that is private already. */
export async function makeTreePrivate(path: string): Promise<void> {
  const stats = await lstat(path).catch(() => null);
  if (process.platform === 'win32' || stats === null || (stats.mode & othersAccess) === 0) return;
  if (stats.isDirectory())
    for (const name of await readdir(path).catch(() => [])) await makeTreePrivate(join(path, name));
  if (stats.isDirectory() || stats.isFile()) await makePrivate(path);
}
