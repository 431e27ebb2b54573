import { createHash } from 'node:crypto';
import { noBytes, sameBytes } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { decodeEntry, decodeEnvelope, type Increment } from '../../protocol/index.ts';

/** Hashes an entry, to distinguish it from one at the same position in a forked history. */
export const hashEntry = (entry: Uint8Array): Uint8Array =>
  createHash('sha256').update(entry).digest().subarray(0, 16);

/** An entry's position and hash. The hash is empty if it is unknown. */
export type EntryIdentity = Position & { readonly hash: Uint8Array };

export function identifyEntry(bytes: Uint8Array): EntryIdentity {
  const { index, term } = decodeEntry(bytes);
  return { index, term, hash: hashEntry(bytes) };
}

/** Returns true if both identify the same entry. Hashes are compared only if both are known. */
export const isSameEntry = (a: EntryIdentity, b: EntryIdentity): boolean =>
  a.index === b.index &&
  a.term === b.term &&
  (a.hash.length === 0 || b.hash.length === 0 || sameBytes(a.hash, b.hash));

/**
 * Identifies the entry at `index` in an increment, or the one just before its first entry. Returns
 * `null` for any other index.
 */
export function identifyEntryAt(
  { before, beforeHash, entries }: Increment,
  index: number,
): EntryIdentity | null {
  if (index === before.index) return { ...before, hash: beforeHash };
  const bytes = entries[index - before.index - 1];
  return bytes === undefined ? null : identifyEntry(bytes);
}

/** Whether the entry only records lease deadlines or a node's `applied` file. A restore discards both. */
export function isBookkeeping(bytes: Uint8Array): boolean {
  const entry = decodeEntry(bytes);
  if (entry.kind !== 'command') return false;
  const { command } = decodeEnvelope(entry.bytes);
  if (command.kind === 'publish') return command.files.every(({ name }) => name === 'applied');
  return command.kind === 'checkpoint';
}

export const totalBytes = (entries: readonly Uint8Array[]): number =>
  entries.reduce((sum, { length }) => sum + length, 0);

/** Marks an unknown hash. */
export const noHash = noBytes;
