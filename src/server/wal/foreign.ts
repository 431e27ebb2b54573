// Detects unrelated files in a new data directory, so that the node does not overwrite them. Other
// programs also use names such as `log` and `state`.
import { ClusterError, decodeUtf8 } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { isValueFileName } from '../values/index.ts';
import { withFile } from './files.ts';
import {
  dataDirNames,
  isSnapshotName,
  parseSegmentNumber,
  securityMarks,
} from './format/layout.ts';
import { slotBytes } from './hard-state.ts';
import { hasUnfinishedRestore, type Identity, readIdentity } from './identity.ts';
import { tryRead, unreadable } from './recovery/unreadable.ts';

const isOurs: Readonly<Record<string, (name: string) => boolean>> = {
  [dataDirNames.log]: (name) =>
    parseSegmentNumber(name) !== null || /^(prepared|again)(\.part)?$/.test(name),
  [dataDirNames.snapshots]: (name) => isSnapshotName(name) || name === 'next.part',
  [dataDirNames.values]: isValueFileName,
};

/**
 * @throws ERR_BAD_ARGUMENT naming the first unrelated file that a new node would remove or
 * overwrite.
 */
export async function rejectForeignFiles(disk: Disk): Promise<void> {
  const found: string[] = [];
  for (const [directory, isKnown] of Object.entries(isOurs)) {
    const others = (await disk.list(directory)).filter((name) => !isKnown(name));
    found.push(...others.map((name) => `${directory}/${name}`));
  }
  for (const name of [
    dataDirNames.hardState,
    dataDirNames.starts,
    dataDirNames.history,
    dataDirNames.clock,
    dataDirNames.replica,
    dataDirNames.reserve,
  ]) {
    if (await isForeign(disk, name)) found.push(name);
  }
  if (found.length === 0) return;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot use "${disk.name}" as a data directory: "${found[0]}" was not written by a node; choose an empty directory`,
  );
}

/**
 * Removes the leftovers of an interrupted restore.
 *
 * @throws ERR_BAD_ARGUMENT if the directory contains anything else.
 */
export async function clearForRestore(disk: Disk): Promise<void> {
  const known = ['lost+found', `${dataDirNames.identity}.part`];
  if (await hasUnfinishedRestore(disk)) {
    const { clock, hardState, identity, log, reserve, snapshots, values } = dataDirNames;
    for (const name of [clock, `${clock}.part`, hardState, log, reserve, snapshots, values])
      await disk.remove(name);
    // A node that was refused a start may have written these first.
    known.push(identity, 'peers', 'tls', ...Object.values(securityMarks));
  }
  // Allow the lock file, a temporary lock file from a killed process, and hidden names. Some file
  // systems show `.snapshot`, and a node creates no hidden files.
  const isKnown = (name: string) => /^(\.|lock(\.|$))/.test(name) || known.includes(name);
  const first = (await disk.list('')).find((name) => !isKnown(name));
  if (first === undefined) return;
  const owner = await readIdentity(disk).catch(() => null);
  const reason =
    owner === null ? `it contains "${first}"; choose an empty directory` : describeOwner(owner);
  throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot restore into "${disk.name}": ${reason}`);
}

/**
 * Explains which node owns the directory. After losing a cluster, an operator may well try to
 * restore into the directory of a node that is still waiting for that cluster.
 */
const describeOwner = ({ clusterName, lineage, nodeId }: Identity): string =>
  lineage === null
    ? `it belongs to node ${nodeId}, which has not joined a cluster yet; empty it and run this command again`
    : `it belongs to node ${nodeId} of cluster "${clusterName}"; start that node, or choose an empty directory`;

/**
 * Returns true if no node wrote this file. A node's files start with a magic string or with zeros,
 * even after a torn write. The state file repeats the string in its second slot, which identifies
 * the file if the first slot is corrupt.
 */
async function isForeign(disk: Disk, path: string): Promise<boolean> {
  const head = await readMagic(disk, path, 0);
  if (head === null || head.every((byte) => byte === 0) || isMagic(head)) return false;
  return path !== dataDirNames.hardState || !isMagic(await readMagic(disk, path, slotBytes));
}

/** A full disk can end a write within the magic string. */
const isMagic = (bytes: Uint8Array | null): boolean =>
  bytes !== null && /^(dzr-|(d|dz|dzr)$)/.test(decodeUtf8(bytes));

/** Returns `null` if the file is missing or unreadable. */
async function readMagic(disk: Disk, path: string, offset: number): Promise<Uint8Array | null> {
  const bytes = await tryRead(async () => {
    const file = await disk.open(path, 'read');
    return file && withFile(file, () => file.read(offset, 8));
  });
  return bytes === unreadable ? null : bytes;
}
