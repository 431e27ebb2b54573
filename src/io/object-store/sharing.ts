// A directory store is private, unless an operator has made its top directory setgid. New files then
// get that directory's group and the group's permissions, whatever the umask.
import { execFile } from 'node:child_process';
import { chmod, lchown, lstat, mkdir, rmdir, stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { formatShellCommand, getErrorCode } from '../../base/index.ts';
import { inheritOwner } from '../directories/index.ts';

export type SharingGroup = {
  readonly gid: number;
  /** The group's bits of the top directory's mode. */
  readonly mode: number;
};

const setgid = 0o2000;

/** Returns the commands that share a store and its existing files. */
export const describeSharing = (root: string): string =>
  [
    ['chgrp', '-R', 'GROUP', root],
    ['chmod', '-R', 'g+rwX', root],
    ['find', root, '-type', 'd', '-exec', 'chmod', 'g+s', '{}', '+'],
  ]
    .map((words) => formatShellCommand(words))
    .join(' && ');

/** Returns `null` if the store is private. */
export async function readSharingGroup(root: string): Promise<SharingGroup | null> {
  const { gid, mode } = await stat(root);
  return (mode & setgid) === 0 ? null : { gid, mode: mode & 0o070 };
}

/** Opens a new private file or directory to the group. It stays private if it cannot get that group. */
export async function shareWithGroup(path: string, { gid, mode }: SharingGroup): Promise<void> {
  const found = await lstat(path);
  try {
    // Directories from before the store was shared do not pass on its group.
    if (found.gid !== gid) await lchown(path, -1, gid);
    await chmod(path, found.isDirectory() ? setgid | 0o700 | mode : 0o600 | (mode & 0o060));
  } catch (error) {
    // This user is not in the group, or the mount's options decide the owners and modes.
    if (!['EPERM', 'EACCES', 'EINVAL', 'ENOTSUP', 'ENOSYS'].includes(getErrorCode(error)))
      throw error;
  }
}

export async function makeGroupDirectory(path: string, group: SharingGroup): Promise<void> {
  await mkdir(path, 0o700);
  const created = await lstat(path);
  await inheritOwner(path);
  await shareWithGroup(path, group);
  const hasInherited = created.gid === group.gid && (created.mode & setgid) !== 0;
  const { mode } = await lstat(path);
  if (!hasInherited || (mode & (setgid | 0o070)) === (setgid | group.mode)) return;
  // `chmod` cannot retain the setgid bit under systemd's RestrictSUIDSGID, or for an owner outside the
  // group. Only a umask can then give the mode, and that of this process would affect its other files.
  await rmdir(path);
  const script = `umask 0${(0o077 & ~group.mode).toString(8)} && mkdir "$0"`;
  await promisify(execFile)('/bin/sh', ['-c', script, path]).catch(() => mkdir(path, 0o700));
}
