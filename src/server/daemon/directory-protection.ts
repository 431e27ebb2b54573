// Keeps the data of a node from losing a protection by accident: through a start that lacks the
// secret, the TLS or the backup of the previous one, or through the modes of its files.
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ClusterError, errorMessage } from '../../base/index.ts';
import { makePrivate, makeTreePrivate } from '../../io/directories/index.ts';
import type { Disk, Logger } from '../../io/interfaces/index.ts';
import { dataDirNames, securityMarks } from '../wal/index.ts';
import { hasClientSecret } from './exposure.ts';
import type { DaemonOptions } from './options.ts';

const listProtections = (options: DaemonOptions) => [
  { mark: securityMarks.secret, name: 'a secret', isOn: hasClientSecret(options) },
  // As in etcd, the URLs of doozer-etcd alone decide on TLS.
  ...(options.program === 'doozer-etcd'
    ? []
    : [{ mark: securityMarks.tls, name: 'TLS', isOn: options.tls !== null }]),
];

/** @throws ERR_BAD_ARGUMENT if the node lacks a protection that its directory has recorded. */
export function rejectLostProtection(directory: string, options: DaemonOptions): void {
  const isMarked = (mark: string): boolean => existsSync(join(directory, mark));
  const lost = listProtections(options).filter(({ isOn, mark }) => !isOn && isMarked(mark));
  if (lost.length > 0) {
    const names = lost.map(({ name }) => name).join(' and ');
    // No option does this, because it could stay in a file until the next accident.
    const files = lost.map(({ mark }) => `"${resolve(directory, mark)}"`).join(' and ');
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot start without ${names}, which the node in "${directory}" had before: restore the missing settings. To remove that protection on purpose, delete ${files}`,
    );
  }
  // A replica cannot have a backup.
  if (options.backup || options.isBackupOff || options.isReplica) return;
  if (!isMarked(securityMarks.backup)) return;
  const option =
    options.program === 'doozer-etcd'
      ? 'DOOZERD_BACKUP=none'
      : '--backup none ("backup: false" in startNode)';
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot start without a backup, which the node in "${directory}" had before: restore the missing setting, which may be an empty DOOZERD_BACKUP. To run without a backup on purpose, start the node once with ${option}`,
  );
}

/**
 * Records the node's protections, and makes its files private. Call with the directory locked. A
 * failure does not stop the node, which must also start on a full disk.
 */
export async function protectDirectory(
  disk: Disk,
  options: DaemonOptions,
  logger: Logger,
): Promise<void> {
  try {
    // Without this file, the directory may be another program's.
    if (!(await disk.exists(dataDirNames.identity))) return;
    await tightenModes(disk.name);
    for (const { isOn, mark } of listProtections(options)) if (isOn) await setMark(disk, mark);
  } catch (error) {
    logger.error(
      { error: errorMessage(error) },
      'cannot record whether this node has a secret and TLS; the next start tries again',
    );
  }
}

/** Call once the node has started, because a start that its backup settings prevent has had no backup. */
export async function recordBackup(
  disk: Disk,
  options: DaemonOptions,
  logger: Logger,
): Promise<void> {
  try {
    if (options.backup) await setMark(disk, securityMarks.backup);
    else if (options.isBackupOff && (await forgetBackup(disk)))
      logger.error({}, 'the backup is turned off, so this node no longer writes to its store');
  } catch (error) {
    logger.error(
      { error: errorMessage(error) },
      'cannot record whether this node has a backup; the next start tries again',
    );
  }
}

async function setMark(disk: Disk, mark: string): Promise<void> {
  if (await disk.exists(mark)) return;
  await (await disk.open(mark, 'create'))?.close();
  await disk.syncDirectory('');
}

/** Lets the node start without a backup. Returns true if it had one. */
export async function forgetBackup(disk: Disk): Promise<boolean> {
  if (!(await disk.exists(securityMarks.backup))) return false;
  await disk.remove(securityMarks.backup);
  await disk.syncDirectory('');
  return true;
}

const ownNames: ReadonlySet<string> = new Set([
  ...Object.values(dataDirNames),
  ...Object.values(securityMarks),
  ...['peers', 'tls'],
]);

const isOwn = (name: string): boolean =>
  ownNames.has(name.replace(/\.part$/, '')) || name.startsWith(`${dataDirNames.lock}.`);

/** A directory that also has other files, such as a home directory, keeps its own mode. */
async function tightenModes(directory: string): Promise<void> {
  const names = await readdir(directory);
  await Promise.all(names.filter(isOwn).map((name) => makeTreePrivate(join(directory, name))));
  if (names.every((name) => isOwn(name) || name === 'lost+found')) await makePrivate(directory);
}
