// Keeps the data of a node from becoming readable by accident: through a start that lacks the secret
// or TLS of the previous one, or through the modes of its files.
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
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
  if (options.isInsecure) return;
  const lost = listProtections(options)
    .filter(({ isOn, mark }) => !isOn && existsSync(join(directory, mark)))
    .map(({ name }) => name)
    .join(' and ');
  if (lost === '') return;
  const option =
    options.program === 'doozer-etcd'
      ? 'DOOZERD_INSECURE=true'
      : '--insecure ("insecure" in startNode)';
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot start without ${lost}, which the node in "${directory}" had before: restore the missing settings. To remove that protection on purpose, start the node once with ${option}`,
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
    for (const { isOn, mark } of listProtections(options)) {
      if (isOn === (await disk.exists(mark))) continue;
      if (isOn) await (await disk.open(mark, 'create'))?.close();
      else await disk.remove(mark);
      await disk.syncDirectory('');
    }
  } catch (error) {
    logger.error(
      { error: errorMessage(error) },
      'cannot record whether this node has a secret and TLS; the next start tries again',
    );
  }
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
