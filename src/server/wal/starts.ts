import { concatBytes, decodeUtf8, limits, type NodeId, utf8 } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { decodeKnownStarts, encodeKnownStarts, type KnownStarts } from '../../protocol/index.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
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

/** Durably writes the boot history. */
export async function writeBootHistory(
  disk: Disk,
  nodeId: NodeId,
  { ownStarts, latestStartByPeer }: KnownStarts,
): Promise<void> {
  const kept = { ownStarts: ownStarts.slice(-limits.startsKept), latestStartByPeer };
  await writeWrapped(
    disk,
    dataDirNames.starts,
    format,
    concatBytes([utf8(nodeId), encodeKnownStarts(kept)]),
  );
}
