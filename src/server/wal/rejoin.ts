import { assert, concatBytes, type Lineage, logIndex, type NodeId } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
import { encodeFlag, encodeText, encodeU64, readNodeId } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { encodeLineage, readLineage } from './identity.ts';
import { type ContinuedData, leftoverMarkNames } from './leftovers.ts';
import { corruptError, decodeVerified } from './recovery/corrupt.ts';
import { spareFilePaths } from './startup-space.ts';

/**
 * The note that a removed node writes before it moves its data aside. While the note exists, the
 * node may only attach to this cluster under the new id, and can never bootstrap a new cluster.
 */
export type RejoinNote = {
  readonly lineage: Lineage;
  readonly clusterName: string;
  /** The last known member addresses, as host:port. */
  readonly addresses: readonly string[];
  /** The id to rejoin under. */
  readonly nodeId: NodeId;
  /** Lets a start after a crash mark the data that is set aside. */
  readonly continued?: ContinuedData | undefined;
};

/** Version 1: lineage, cluster name, new node id, address count, addresses, optionally `continued`. */
const format = { magic: 'dzr-rejn', version: 1 };

/** @throws ERR_DISK_CORRUPT */
export async function readRejoinNote(disk: Disk): Promise<RejoinNote | null> {
  const body = await readWrapped(disk, dataDirNames.rejoin, format);
  if (body === null) return null;
  if (typeof body === 'string') {
    throw corruptError(
      {
        file: dataDirNames.rejoin,
        offset: 0,
        expected: 'the rejoin note of a removed node',
        found: body,
      },
      'move the whole data directory aside and attach a new node',
    );
  }
  return decodeVerified(dataDirNames.rejoin, () => readNote(new Reader(body, dataDirNames.rejoin)));
}

function readNote(reader: Reader): RejoinNote {
  const lineage = readLineage(reader) ?? reader.fail('the cluster is missing');
  const clusterName = reader.text();
  const id = readNodeId(reader);
  const addresses = Array.from({ length: reader.u8() }, () => reader.text());
  const note = { lineage, clusterName, addresses, nodeId: id };
  return reader.remainingBytes === 0 ? note : { ...note, continued: readContinued(reader) };
}

const readContinued = (reader: Reader): ContinuedData => ({
  nodeId: readNodeId(reader),
  lastIndex: logIndex(reader.u64()),
  isIntact: reader.flag(),
});

const encodeContinued = ({ nodeId, lastIndex, isIntact }: ContinuedData): Uint8Array[] => [
  encodeText(nodeId),
  encodeU64(lastIndex),
  encodeFlag(isIntact),
];

export async function writeRejoinNote(disk: Disk, note: RejoinNote): Promise<void> {
  const { lineage, clusterName, addresses, continued } = note;
  assert(addresses.length < 256, 'a rejoin note must not have more than 255 addresses');
  const count = Uint8Array.of(addresses.length);
  const fields = [encodeLineage(lineage), encodeText(clusterName), encodeText(note.nodeId), count];
  await writeWrapped(
    disk,
    dataDirNames.rejoin,
    format,
    concatBytes([
      ...fields,
      ...addresses.map(encodeText),
      ...(continued ? encodeContinued(continued) : []),
    ]),
  );
}

export async function clearRejoinNote(disk: Disk): Promise<void> {
  await disk.remove(dataDirNames.rejoin);
  await disk.syncDirectory('');
}

/** The files that contain a node's log and state, as opposed to its identity and its votes. */
export const logDataNames = [
  dataDirNames.log,
  dataDirNames.snapshots,
  dataDirNames.values,
  dataDirNames.history,
  dataDirNames.damaged,
];

/**
 * The files to move. The identity file moves last, so its presence shows that the move is
 * incomplete.
 */
const movedNames = [
  ...logDataNames,
  dataDirNames.unmerged,
  dataDirNames.starts,
  dataDirNames.reverts,
  dataDirNames.clock,
  dataDirNames.conflict,
  dataDirNames.hardState,
  dataDirNames.identity,
];

/**
 * Durably moves the node's data to `aside/<n>`, leaving the lock file and the rejoin note.
 * Idempotent: after a crash, calling it again completes the move.
 */
export async function moveDataAside(disk: Disk): Promise<void> {
  const existing: string[] = [];
  for (const name of movedNames) if (await disk.exists(name)) existing.push(name);
  if (existing.length === 0) return;
  // The new node needs this space for its first files.
  for (const path of spareFilePaths) if (await disk.exists(path)) await disk.remove(path);
  const target = `${dataDirNames.aside}/${await nextAsideNumber(disk, existing)}`;
  await disk.makeDirectory(target);
  for (const name of existing) {
    await disk.rename(name, `${target}/${name}`);
    await disk.syncDirectory(target);
    await disk.syncDirectory('');
  }
}

/**
 * Returns the number of the target directory under `aside`. Reuses the directory of an interrupted
 * move, which contains no identity file, no mark and none of the files still to be moved.
 */
async function nextAsideNumber(disk: Disk, remaining: readonly string[]): Promise<number> {
  const newest = (await disk.list(dataDirNames.aside))
    .map(Number)
    .filter(Number.isSafeInteger)
    .reduce((max, n) => Math.max(max, n), 0);
  if (newest === 0) return 1;
  for (const name of [dataDirNames.identity, ...leftoverMarkNames, ...remaining]) {
    if (await disk.exists(`${dataDirNames.aside}/${newest}/${name}`)) return newest + 1;
  }
  return newest;
}
