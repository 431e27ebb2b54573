import { createHash } from 'node:crypto';
import { noBytes, sameBytes } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { decodeEntry, decodeEnvelope, type Increment } from '../../protocol/index.ts';

/** Tells an entry from another one that stands at the same place in a history that forked. */
export const hashOf = (entry: Uint8Array): Uint8Array =>
  createHash('sha256').update(entry).digest().subarray(0, 16);

/** Where a copy stands: its last entry. `hash`: empty where it is not known. */
export type Place = Position & { readonly hash: Uint8Array };

/** The place of the entry `bytes`. */
export function placeOf(bytes: Uint8Array): Place {
  const { index, term } = decodeEntry(bytes);
  return { index, term, hash: hashOf(bytes) };
}

/** The same entry, as far as both are known. */
export const isSame = (a: Place, b: Place): boolean =>
  a.index === b.index &&
  a.term === b.term &&
  (a.hash.length === 0 || b.hash.length === 0 || sameBytes(a.hash, b.hash));

/** What `increment` holds at `index`, or right before its first entry; `null`: nothing. */
export function placeIn({ before, beforeHash, entries }: Increment, index: number): Place | null {
  if (index === before.index) return { ...before, hash: beforeHash };
  const bytes = entries[index - before.index - 1];
  return bytes === undefined ? null : placeOf(bytes);
}

/** Whether the entry only records lease deadlines and the cluster time. A restore discards deadlines. */
export function isCheckpoint(bytes: Uint8Array): boolean {
  const entry = decodeEntry(bytes);
  return entry.kind === 'command' && decodeEnvelope(entry.bytes).command.kind === 'checkpoint';
}

export const bytesOf = (entries: readonly Uint8Array[]): number =>
  entries.reduce((sum, { length }) => sum + length, 0);

/** Where it is not known. */
export const noHash = noBytes;
