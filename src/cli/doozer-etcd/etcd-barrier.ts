// etcd would serve an empty cluster from a data directory of doozer, for example after an upgrade of
// Kubernetes puts its image back. A directory in the place of its database makes it exit instead.
// Unlike a file, it also fails a backup job that copies the database.
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { errorMessage } from '../../base/index.ts';
import { createDirectories, inheritOwner } from '../../io/directories/index.ts';
import { unusableOptionError } from '../node-settings/setting.ts';
import type { Warn } from './given.ts';

const noteName = 'NOT-A-BACKUP.txt';
const note = `This member runs doozer-etcd, which keeps no data here. A copy of this directory is not a backup.
Use "etcdctl snapshot save" for backups, and to return to etcd.

This directory stops etcd from starting with an empty database. Do not delete it.
`;

/** This empty file is outside `snap`, so a copy of only that directory lacks it. */
const getUsedPath = (databasePath: string): string => join(databasePath, '..', '..', 'used');

export const isBarrier = (databasePath: string): boolean =>
  existsSync(databasePath) && statSync(databasePath).isDirectory();

/**
 * Rejects attempts to restore a member by copying files to or from the barrier.
 *
 * @param mayStartEmpty True if the node has no data, and neither joins a cluster nor has a backup.
 * @throws CliError
 */
export function checkBarrier(databasePath: string, mayStartEmpty: boolean): void {
  const stray = readdirSync(databasePath).find(
    (name) => name !== noteName && !name.startsWith('.'),
  );
  if (stray !== undefined)
    throw unusableOptionError(
      `cannot use "${join(databasePath, stray)}": load it into a new directory with "etcdutl snapshot restore", or move it away`,
    );
  // Scripts may reset a member by deleting only member/doozer.
  if (mayStartEmpty && !existsSync(getUsedPath(databasePath)))
    throw unusableOptionError(
      `cannot start from "${databasePath}": it only marks a directory of doozer-etcd, whose data in member/doozer is missing. Put that back or restore a snapshot; to start empty, delete "${dirname(databasePath)}"`,
    );
}

/** Only warns on failure, because the node must also run on a full disk. */
export async function createBarrier(databasePath: string, warn: Warn): Promise<void> {
  const notePath = join(databasePath, noteName);
  try {
    if (existsSync(databasePath) && !isBarrier(databasePath))
      return warn(
        `ignoring the data at "${databasePath}": load it into a new directory with "etcdutl snapshot restore", or move it away`,
      );
    if (existsSync(notePath)) return;
    for (const path of [dirname(dirname(databasePath)), dirname(databasePath), databasePath]) {
      if (existsSync(path)) continue;
      createDirectories(path, 0o700);
      await inheritOwner(path);
    }
    writeFileSync(getUsedPath(databasePath), '');
    writeFileSync(notePath, note);
  } catch (error) {
    warn(
      `cannot create "${notePath}", which stops etcd from starting here: ${errorMessage(error)}`,
    );
  }
}
