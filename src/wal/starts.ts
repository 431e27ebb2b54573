import { joined, limits, type NodeId, textOf, utf8 } from '../base/index.ts';
import type { Disk } from '../ports/index.ts';
import { decodeKnownStarts, encodeKnownStarts, type KnownStarts } from '../protocol/index.ts';
import { decodeVerified } from './corrupt.ts';
import { readWrapped, writeWrapped } from './envelope.ts';
import { names } from './layout.ts';

/** Version 1: 16 characters of node id, then `encodeKnownStarts`. */
const format = { magic: 'dzr-strt', version: 1 };
const idLength = 16;

/**
 * What the folder says of starts. A file that is missing, damaged or another node's says nothing: releases before it
 * leave it where it is when they set a folder aside.
 */
export async function readStarts(disk: Disk, nodeId: NodeId): Promise<KnownStarts> {
  const nothing = { own: [], peers: new Map() };
  const body = await readWrapped(disk, names.starts, format);
  if (body === null || typeof body === 'string') return nothing;
  if (textOf(body.subarray(0, idLength)) !== nodeId) return nothing;
  return decodeVerified(names.starts, () => decodeKnownStarts(body.subarray(idLength)));
}

/** Durable when the promise resolves. */
export async function writeStarts(
  disk: Disk,
  nodeId: NodeId,
  { own, peers }: KnownStarts,
): Promise<void> {
  const kept = { own: own.slice(-limits.startsKept), peers };
  await writeWrapped(disk, names.starts, format, joined([utf8(nodeId), encodeKnownStarts(kept)]));
}
