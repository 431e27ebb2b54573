// Paths of etcd's data directory that installers test or read, although the node does not use them.
import { existsSync, lstatSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { errorMessage } from '../../base/index.ts';
import { createDirectories, inheritOwner } from '../../io/directories/index.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import type { Warn } from './given.ts';

/** Creates an empty `member/wal`, without which an installer may initialise the member again. */
export const markInitialised = (
  { memberDirectory }: EtcdDataDirectory,
  warn: Warn,
): Promise<void> => createIfMissing(join(memberDirectory, 'wal'), createDirectory, warn);

/** Links the self-signed certificates to where etcd keeps its own. Links follow a renewal. */
export async function linkFixtures(
  { doozerDataPath, memberDirectory }: EtcdDataDirectory,
  warn: Warn,
): Promise<void> {
  const fixtures = join(memberDirectory, '..', 'fixtures');
  for (const [name, ownName] of [
    ['client/cert.pem', 'etcd.pem'],
    ['client/key.pem', 'etcd-key.pem'],
    ['peer/cert.pem', 'node.pem'],
    ['peer/key.pem', 'node-key.pem'],
  ] as const) {
    const [link, target] = [join(fixtures, name), join(doozerDataPath, 'tls', ownName)];
    if (!existsSync(target)) continue;
    for (const path of [fixtures, dirname(link)])
      await createIfMissing(path, createDirectory, warn);
    await createIfMissing(link, () => symlinkSync(relative(dirname(link), target), link), warn);
  }
}

const createDirectory = (path: string): void => void createDirectories(path, 0o700);

/** Only warns on failure, because the node must also run on a full disk. */
async function createIfMissing(
  path: string,
  create: (path: string) => void,
  warn: Warn,
): Promise<void> {
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
    create(path);
    await inheritOwner(path);
  } catch (error) {
    warn(`cannot create "${path}", which installers of etcd expect: ${errorMessage(error)}`);
  }
}
