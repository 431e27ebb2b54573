import {
  ClusterError,
  concatBytes,
  type Lineage,
  type NodeId,
  noBytes,
  parseClusterId,
} from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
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
  /** True while a restore into this directory is incomplete. No node may use it yet. */
  readonly isRestoreUnfinished?: boolean;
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
  { ...format, version: 5, from: 5 },
  { ...format, version: 4, from: 4 },
  { ...format, version: 2, from: 3 },
  { ...format, from: 0 },
] as const;
/** Marks an incomplete restore. The body is empty. */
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

export async function hasUnfinishedRestore(disk: Disk): Promise<boolean> {
  const body = await readWrapped(disk, dataDirNames.identity, unfinishedFormat);
  return body !== null && typeof body !== 'string';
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
    if (await hasUnfinishedRestore(disk)) {
      throw new ClusterError(
        'ERR_BAD_ARGUMENT',
        `Cannot use "${disk.name}": a restore into it was interrupted; run the same "doozerd restore" again, or choose another directory`,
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

export function writeIdentity(disk: Disk, identity: Identity): Promise<void> {
  const { behaviourVersion, clusterName, lineage } = identity;
  if (identity.isRestoreUnfinished)
    return writeWrapped(disk, dataDirNames.identity, unfinishedFormat, noBytes);
  const fields = [encodeText(identity.nodeId), encodeText(clusterName), encodeLineage(lineage)];
  const chosen = formats.find(({ from }) => behaviourVersion >= from) ?? format;
  if (chosen.version > format.version) fields.push(encodeU32(behaviourVersion));
  return writeWrapped(disk, dataDirNames.identity, chosen, concatBytes(fields));
}
