// etcd would serve an empty cluster from a data directory of doozer, for example after an upgrade of
// Kubernetes puts its image back. A directory in the place of its database makes it exit instead.
// Unlike a file, it also fails a backup job that copies the database.
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { errorMessage } from '../../base/index.ts';
import { createDirectories, inheritOwner } from '../../io/directories/index.ts';
import type { Warn } from './given.ts';

const noteName = 'NOT-A-BACKUP.txt';
const note = `This member runs doozer-etcd, which keeps no data here. A copy of this directory is not a backup.
Use "etcdctl snapshot save" for backups, and to return to etcd.

This directory stops etcd from starting with an empty database. Do not delete it.
`;

export const isBarrier = (databasePath: string): boolean =>
  existsSync(databasePath) && statSync(databasePath).isDirectory();

/** Only warns on failure, because the node must also run on a full disk. */
export async function createBarrier(databasePath: string, warn: Warn): Promise<void> {
  const notePath = join(databasePath, noteName);
  try {
    const hasDatabase = isBarrier(databasePath)
      ? readdirSync(databasePath).some((name) => name !== noteName)
      : existsSync(databasePath);
    if (hasDatabase)
      return warn(
        `ignoring the data at "${databasePath}": load it into a new directory with "etcdutl snapshot restore", or move it away`,
      );
    if (existsSync(notePath)) return;
    for (const path of [dirname(dirname(databasePath)), dirname(databasePath), databasePath]) {
      if (existsSync(path)) continue;
      createDirectories(path, 0o700);
      await inheritOwner(path);
    }
    writeFileSync(notePath, note);
  } catch (error) {
    warn(
      `cannot create "${notePath}", which stops etcd from starting here: ${errorMessage(error)}`,
    );
  }
}
