import { randomUUID } from 'node:crypto';
import { lchown, lstat, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/**
 * If the process runs as root, gives a file or directory that it has just created to the owner of
 * its parent. A service could not otherwise use its directory after an operator ran a command
 * there. A failure is ignored; callers that must not continue check `findOtherOwner` first.
 */
export async function inheritOwner(path: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  try {
    const { uid, gid } = await stat(dirname(path));
    if (uid !== 0) await lchown(path, uid, gid);
  } catch {
    // Root may lack the permission, as in a container or on a network file system.
  }
}

/**
 * Returns the user id of the directory's owner if files that this process creates there would not
 * belong to that user, and otherwise `null`. A directory of root suits every user that can write
 * to it, because volumes are shared that way.
 */
export async function findOtherOwner(directory: string): Promise<number | null> {
  const owner = (await stat(directory).catch(() => null))?.uid ?? 0;
  if (owner === 0 || owner === process.geteuid?.()) return null;
  // Only a trial shows the result, because network file systems may map users to other ones.
  const path = join(directory, `.owner-${randomUUID()}`);
  try {
    await writeFile(path, '', { flag: 'wx' });
    await inheritOwner(path);
    return (await lstat(path)).uid === owner ? null : owner;
  } catch (error) {
    // The caller's own write reports any other failure, such as a full disk.
    return ['EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '') ? owner : null;
  } finally {
    await rm(path, { force: true }).catch(() => {});
  }
}

/** Explains a result of `findOtherOwner`, and what the operator must do. */
export function describeOtherOwner(directory: string, uid: number): string {
  const problem = `"${directory}" belongs to user ${uid}`;
  return process.geteuid?.() === 0
    ? `${problem}, and root cannot create files for that user there; run the command as that user`
    : `${problem}, who must also own the new files; run the command as that user or as root`;
}
