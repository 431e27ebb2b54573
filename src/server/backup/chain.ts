// Checks by their names that the stored objects form an unbroken chain from a full copy.
import type { StoredFullCopy, StoredIncrement } from './catalogue.ts';
import { chunkName } from './names.ts';

/** Returns the latest full copy that has not lost its first chunks, which expire before its end. */
export const findChainBase = (fulls: readonly StoredFullCopy[]): StoredFullCopy | undefined =>
  fulls.findLast(
    ({ isComplete, objectNames, prefix }) => isComplete && objectNames[0] === chunkName(prefix, 0),
  );

/** Returns the first entry after `base` that `logs` omit although they have later ones, or `null`. */
export function findGap(
  base: StoredFullCopy | undefined,
  logs: readonly StoredIncrement[],
): number | null {
  let next = (base?.index ?? 0) + 1;
  for (const { firstIndex, lastIndex } of logs) {
    if (firstIndex > next) return next;
    next = Math.max(next, lastIndex + 1);
  }
  return null;
}
