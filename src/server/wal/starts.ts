import { concatBytes, decodeUtf8, limits, type NodeId, utf8 } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import {
  decodeKnownStarts,
  decodeRevertRecord,
  emptyRevertRecord,
  encodeKnownStarts,
  encodeRevertRecord,
  type KnownStarts,
  type RevertRecord,
} from '../../protocol/index.ts';
import { readWrapped, wrapInEnvelope } from './format/envelope.ts';
import { dataDirNames } from './format/layout.ts';
import { decodeVerified } from './recovery/corrupt.ts';

/** Version 1: 16 characters of node id, then `encodeKnownStarts`. */
const format = { magic: 'dzr-strt', version: 1 };
const idLength = 16;

/**
 * Reads the boot history. A missing or corrupt file yields an empty history. So does another node's
 * file, because releases that predate this file leave it in place when they move the data aside.
 */
export async function readBootHistory(disk: Disk, nodeId: NodeId): Promise<KnownStarts> {
  const empty = { ownStarts: [], latestStartByPeer: new Map() };
  const body = await readWrapped(disk, dataDirNames.starts, format);
  if (body === null || typeof body === 'string') return empty;
  if (decodeUtf8(body.subarray(0, idLength)) !== nodeId) return empty;
  return decodeVerified(dataDirNames.starts, () => decodeKnownStarts(body.subarray(idLength)));
}

/** Describes the damage to the file, if there is any. */
export async function findBootHistoryDamage(disk: Disk): Promise<string | null> {
  const body = await readWrapped(disk, dataDirNames.starts, format);
  return typeof body === 'string' ? body : null;
}

export function encodeBootHistory(
  nodeId: NodeId,
  { ownStarts, latestStartByPeer }: KnownStarts,
): Uint8Array {
  const kept = { ownStarts: ownStarts.slice(-limits.startsKept), latestStartByPeer };
  return wrapInEnvelope(format, concatBytes([utf8(nodeId), encodeKnownStarts(kept)]));
}

/** Version 1: `encodeRevertRecord`. */
const revertsFormat = { magic: 'dzr-rvrt', version: 1 };

/** A missing or corrupt file yields an empty record. The peers then report the reverts again. */
export async function readRevertRecord(disk: Disk): Promise<RevertRecord> {
  const body = await readWrapped(disk, dataDirNames.reverts, revertsFormat);
  if (body === null || typeof body === 'string') return emptyRevertRecord;
  return decodeVerified(dataDirNames.reverts, () => decodeRevertRecord(body));
}

export const wrapRevertRecord = (record: RevertRecord): Uint8Array =>
  wrapInEnvelope(revertsFormat, encodeRevertRecord(record));
