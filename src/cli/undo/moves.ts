// Recognises moved files. Undoing a move removes the target, which loses the value unless the source returns.
import { createHash } from 'node:crypto';
import type { BodyStore, StoredBody } from './body-store.ts';

type Change = { readonly current: { readonly body: StoredBody } | null };

/** A permanent file that was deleted, with its last value. */
export type DeletedFile = { readonly path: string; readonly body: StoredBody };

/**
 * Pairs each deleted file with a change that discards the same value, and returns the deleted file's
 * path for each such change. The history does not record moves, so a pair may be a coincidence.
 */
export async function findMoves<T extends Change>(
  bodies: BodyStore,
  deleted: readonly DeletedFile[],
  changes: readonly T[],
): Promise<Map<T, string>> {
  const sourceByTarget = new Map<T, string>();
  const lengths = new Set(changes.map(({ current }) => current?.body.length));
  const hash = async (body: StoredBody): Promise<string> =>
    createHash('sha256')
      .update(await bodies.read(body))
      .digest('base64');
  const sourcesByHash = new Map<string, string[]>();
  for (const { body, path } of deleted.toReversed()) {
    if (!lengths.has(body.length)) continue;
    const key = await hash(body);
    const sources = sourcesByHash.get(key) ?? [];
    sources.push(path);
    sourcesByHash.set(key, sources);
  }
  if (sourcesByHash.size === 0) return sourceByTarget;
  for (const change of changes) {
    const source = change.current && sourcesByHash.get(await hash(change.current.body))?.pop();
    if (source) sourceByTarget.set(change, source);
  }
  return sourceByTarget;
}
