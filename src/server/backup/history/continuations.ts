// Continuations give the stored log one history (B3). A disk image copies a cluster's id and epoch, so a copier
// first creates a name that depends only on where the stored log ends. Only one of them succeeds.
import { createHash } from 'node:crypto';
import { ClusterError, type Lineage, limits } from '../../../base/index.ts';
import {
  type Continuation,
  decodeContinuation,
  encodeContinuation,
} from '../../../protocol/index.ts';
import { unlessArchived } from '../archived.ts';
import { type BackupStore, readObject } from '../catalogue.ts';
import { identifyEntry } from '../entries.ts';
import { continuationName, continuationsPrefix, parseContinuationName } from '../names.ts';
import { isCorrupt, seal } from '../seal.ts';

/** Describes consecutive entries, of which there is at least one. */
export function createContinuation(entries: readonly Uint8Array[]): Continuation {
  const hash = createHash('sha256');
  for (const entry of entries) hash.update(entry);
  const { index, term } = identifyEntry(entries.at(-1) as Uint8Array);
  return { last: { index, term }, hash: hash.digest().subarray(0, 16) };
}

/**
 * Tries to continue the stored log at `firstIndex` with `continuation`.
 *
 * @param holdsClaims  false if the store overwrites, so that only a read can find another continuation.
 * @returns the continuation that was there first, or `null` if there is none that can be compared.
 */
export async function claimContinuation(
  backupStore: BackupStore,
  lineage: Lineage,
  firstIndex: number,
  continuation: Continuation,
  holdsClaims: boolean,
): Promise<Continuation | null> {
  const { store, key } = backupStore;
  const name = continuationName(lineage, firstIndex);
  const read = () =>
    unlessArchived(readObject(backupStore, name, decodeContinuation)).catch((error: unknown) => {
      if (isCorrupt(error)) return 'damaged' as const;
      throw error;
    });
  let first = holdsClaims ? null : await read();
  if (
    first === null &&
    (await store.createIfAbsent(name, seal(name, encodeContinuation(continuation), key)))
  )
    return null;
  first ??= await read();
  if (first === null)
    throw new ClusterError('ERR_STORE_UNREACHABLE', `"${name}" was deleted during an upload`);
  return typeof first === 'string' || first.last.index < firstIndex ? null : first;
}

/**
 * Deletes the continuations that no copier can ask for again, because no object ends just before them.
 *
 * @param ends  the last indexes of the epoch's remaining objects.
 */
export async function pruneContinuations(
  { store }: BackupStore,
  lineage: Lineage,
  ends: ReadonlySet<number>,
): Promise<void> {
  let lastEnd = 0;
  for (const end of ends) lastEnd = Math.max(lastEnd, end);
  const unused: string[] = [];
  for await (const { name } of store.list(`${continuationsPrefix(lineage)}/`)) {
    const firstIndex = parseContinuationName(name);
    if (firstIndex === null || ends.has(firstIndex - 1)) continue;
    // Later continuations belong to uploads since the objects were listed.
    if (ends.size > 0 && firstIndex > lastEnd) break;
    if (unused.push(name) === limits.storePageNames) await store.remove(unused.splice(0));
  }
  await store.remove(unused);
}
