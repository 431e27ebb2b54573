import {
  ClusterError,
  concatBytes,
  decodeUtf8,
  type Lineage,
  type NodeId,
  parseClusterId,
  utf8,
} from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, wrapInEnvelope, writeWrapped } from './format/envelope.ts';
import { encodeFlag, encodeText, encodeU32, encodeU64, readNodeId } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { corruptError, decodeVerified } from './recovery/corrupt.ts';
import { unreadable } from './recovery/unreadable.ts';

/**
 * The identity of the node that owns a data directory. The directory has no owner until this is
 * durable.
 */
export type Identity = {
  readonly nodeId: NodeId;
  /** `null` until an attaching node has learnt which cluster it joined. */
  readonly lineage: Lineage | null;
  readonly clusterName: string;
  /**
   * The behaviour version under which the log and snapshots were written, as far as it is known.
   */
  readonly behaviourVersion: number;
  /** The command of an incomplete restore into this directory. No node may use it yet. */
  readonly restoreCommand?: string | undefined;
};

/** Node id, cluster name, and a flag followed by the cluster id, epoch and epoch id if set. */
const format = { magic: 'dzr-node', version: 1 };
/**
 * The formats of the identity file, newest first, each with the behaviour version from which it is
 * written. All but format 1 end with the u32 behaviour version. Each behaviour version has a
 * separate format, so that an earlier release rejects a directory whose log and snapshots it would
 * misread.
 */
const formats = [
  { ...format, version: 10, from: 10 },
  { ...format, version: 9, from: 9 },
  { ...format, version: 8, from: 8 },
  { ...format, version: 7, from: 7 },
  { ...format, version: 6, from: 6 },
  { ...format, version: 5, from: 5 },
  { ...format, version: 4, from: 4 },
  { ...format, version: 2, from: 3 },
  { ...format, from: 0 },
] as const;
/** Marks an incomplete restore. The body is the command that repeats it, or empty. */
const unfinishedFormat = { ...format, version: 3 };

export const encodeLineage = (lineage: Lineage | null): Uint8Array =>
  lineage === null
    ? encodeFlag(false)
    : concatBytes([
        encodeFlag(true),
        encodeText(lineage.clusterId),
        encodeU64(lineage.epoch),
        encodeText(lineage.epochId),
      ]);

export const readLineage = (reader: Reader): Lineage | null =>
  reader.flag()
    ? {
        clusterId: parseClusterId(reader.text()) ?? reader.fail('a cluster id is malformed'),
        epoch: reader.u64(),
        epochId: reader.text(),
      }
    : null;

/** Returns the command of an unfinished restore, which is empty if unknown, or `null` if there is none. */
export async function readRestoreCommand(disk: Disk): Promise<string | null> {
  const body = await readWrapped(disk, dataDirNames.identity, unfinishedFormat);
  return body === null || typeof body === 'string' ? null : decodeUtf8(body);
}

export const hasUnfinishedRestore = async (disk: Disk): Promise<boolean> =>
  (await readRestoreCommand(disk)) !== null;

/** Durably marks an otherwise empty directory as the target of a restore, or with `null` unmarks it. */
export async function markRestore(disk: Disk, command: string | null): Promise<void> {
  if (command !== null)
    return writeWrapped(disk, dataDirNames.identity, unfinishedFormat, utf8(command));
  await disk.remove(dataDirNames.identity);
  await disk.syncDirectory('');
}

/** @throws ERR_DISK_CORRUPT, or ERR_BAD_ARGUMENT after an incomplete restore. */
export async function readIdentity(disk: Disk): Promise<Identity | null> {
  let body: Uint8Array | string | null = null;
  let hasBehaviourVersion = false;
  for (const candidate of formats) {
    body = await readWrapped(disk, dataDirNames.identity, candidate);
    hasBehaviourVersion = candidate.from > 0;
    if (typeof body !== 'string' || body === unreadable) break;
  }
  if (body === null) return null;
  if (typeof body === 'string') {
    const command = await readRestoreCommand(disk);
    if (command !== null) {
      const repeat = command === '' ? 'the same "doozerd restore" again' : `\`${command}\``;
      throw new ClusterError(
        'ERR_BAD_ARGUMENT',
        `Cannot use "${disk.name}": a restore into it was interrupted. To finish it, run ${repeat}. To abandon it, empty the directory`,
      );
    }
    const expected = 'the identity of this node';
    throw corruptError({ file: dataDirNames.identity, offset: 0, expected, found: body });
  }
  const reader = new Reader(body, dataDirNames.identity);
  return decodeVerified(dataDirNames.identity, () => ({
    nodeId: readNodeId(reader),
    clusterName: reader.text(),
    lineage: readLineage(reader),
    behaviourVersion: hasBehaviourVersion ? reader.u32() : 0,
  }));
}

export function encodeIdentity(identity: Identity): Uint8Array {
  const { behaviourVersion, clusterName, lineage, restoreCommand } = identity;
  if (restoreCommand !== undefined) return wrapInEnvelope(unfinishedFormat, utf8(restoreCommand));
  const fields = [encodeText(identity.nodeId), encodeText(clusterName), encodeLineage(lineage)];
  const chosen = formats.find(({ from }) => behaviourVersion >= from) ?? format;
  if (chosen.version > format.version) fields.push(encodeU32(behaviourVersion));
  return wrapInEnvelope(chosen, concatBytes(fields));
}
