// What an undo does with each file, and in which order.
import { findBlockingFiles } from '../paths/index.ts';
import type { PastVersion } from './record.ts';

/** `same` needs no write. The other two reasons skip the file. */
export type UndoDecision = 'write' | 'same' | 'leased' | 'changedLater';

/** `past` and `current` are `null` where the file does not exist. */
export function decideUndo(
  past: PastVersion | null,
  current: PastVersion | null,
  { hasSameBody, isChangedLater }: Readonly<Record<'hasSameBody' | 'isChangedLater', boolean>>,
): UndoDecision {
  if (past === null ? current === null : hasSameBody && past.isLeased === current?.isLeased)
    return 'same';
  // Any file with a lease may be a lock, and a released lock's lease may still be alive. However, no
  // lock is taken by overwriting a permanent file.
  if (past?.isLeased || (current?.isLeased && past?.created !== current.created)) return 'leased';
  return isChangedLater ? 'changedLater' : 'write';
}

/** The history does not record which files are counters, so this accepts any integer. */
export function isCounterSetBack(past: Uint8Array, current: Uint8Array): boolean {
  const [before, now] = [parseCounter(past), parseCounter(current)];
  return before !== null && now !== null && before < now;
}

function parseCounter(body: Uint8Array): bigint | null {
  const text = body.length > 20 ? '' : String.fromCharCode(...body);
  return /^-?[0-9]+$/.test(text) ? BigInt(text) : null;
}

/**
 * Files return in the order of their creation, so that a watcher never sees one before an older one
 * that it refers to. Deletions come last, unless they make room for a write.
 */
export function orderUndo<T extends { readonly path: string; readonly past: PastVersion | null }>(
  files: readonly T[],
): T[] {
  const writes = files.filter(({ past }) => past !== null);
  writes.sort((a, b) => (a.past?.created ?? 0) - (b.past?.created ?? 0));
  const deletions = files.filter(({ past }) => past === null);
  if (deletions.length === 0) return writes;
  const toPaths = (list: readonly T[]) => new Set(list.map(({ path }) => path));
  const blocking = findBlockingFiles(toPaths(deletions), toPaths(writes));
  return [
    ...deletions.filter(({ path }) => blocking.has(path)),
    ...writes,
    ...deletions.filter(({ path }) => !blocking.has(path)),
  ];
}
