// Deletes the objects that retention no longer needs, after checking those that replace them.
import { limits } from '../../../base/index.ts';
import { LaterReleaseError } from '../../../core/tree/index.ts';
import type { BackupStore, EpochObjects, StoredFullCopy, StoredIncrement } from '../catalogue.ts';
import { readFullCopy, readFullState } from '../full-copy.ts';
import { readIntactIncrement } from '../merge.ts';
import { markerName } from '../names.ts';
import { ScratchValues } from '../scratch/values.ts';
import { isCorrupt } from '../seal.ts';
import { findVerifiedFullCopy } from '../verify.ts';
import {
  findMergedBefore,
  findPrunable,
  findRetentionBase,
  type RetentionPolicy,
  type RetentionTimes,
} from './retention.ts';

/**
 * Deletes the expired objects of an epoch. Its latest verified full copy is retained, unless
 * `isProved` says that a later epoch has one.
 *
 * @throws ERR_STORE_REFUSED without permission to delete.
 */
export async function prune(
  backupStore: BackupStore,
  objects: EpochObjects,
  keep: RetentionPolicy,
  times: RetentionTimes,
  isProved: boolean,
): Promise<{ readonly removedCount: number; readonly hasVerifiedCopy: boolean }> {
  const deleted = new Set<string>();
  const remove = async (names: readonly string[]) => {
    for (let at = 0; at < names.length; at += limits.storePageNames) {
      await backupStore.store.remove(names.slice(at, at + limits.storePageNames));
    }
    for (const name of names) deleted.add(name);
  };
  const verified = isProved ? null : await findVerifiedFullCopy(backupStore, objects.fullCopies);
  const end = { hasVerifiedCopy: isProved || verified !== null };
  const merged = findReplacedParts(objects, times.nowMs);
  const isDue =
    merged.length + findPrunable(objects, keep, times, verified?.prefix ?? null).length > 0;
  if (!isDue) return { ...end, removedCount: 0 };
  // Test the permission to delete before reading anything.
  await backupStore.store.remove([`${markerName}-none`]);
  for (const { mergedIncrement, parts } of merged) {
    // If the merged increment is damaged, delete it and keep its parts to be merged again.
    const isIntact = (await readIntactIncrement(backupStore, mergedIncrement)) !== null;
    await remove(isIntact ? parts.map(({ name }) => name) : [mergedIncrement.name]);
  }
  for (;;) {
    const remaining = {
      increments: objects.increments.filter(({ name }) => !deleted.has(name)),
      fullCopies: objects.fullCopies.filter(
        ({ objectNames }) => !objectNames.some((name) => deleted.has(name)),
      ),
    };
    const names = findPrunable(remaining, keep, times, verified?.prefix ?? null);
    const first = findRetentionBase(remaining, keep, times);
    if (names.length === 0 || first === null || (await isReadable(backupStore, first))) {
      await remove(names);
      return { ...end, removedCount: deleted.size };
    }
    // The full copy from which the retained log starts is unreadable. Delete it, so that the
    // previous full copy takes its place.
    await remove(first.objectNames);
  }
}

async function isReadable(backupStore: BackupStore, { prefix }: StoredFullCopy): Promise<boolean> {
  const values = await ScratchValues.open(backupStore.scratchSpace);
  try {
    await readFullState(backupStore, prefix, await readFullCopy(backupStore, prefix), values);
    return true;
  } catch (error) {
    if (isCorrupt(error)) return false;
    // An earlier epoch may have run a later release, which can still read this copy.
    if (error instanceof LaterReleaseError) return true;
    throw error;
  } finally {
    await values.close();
  }
}

/** Returns each merged increment that is old enough, with the parts that it replaces. */
function findReplacedParts(
  { increments }: EpochObjects,
  nowMs: number,
): { readonly mergedIncrement: StoredIncrement; readonly parts: readonly StoredIncrement[] }[] {
  const small = increments.filter(({ isFinal }) => !isFinal);
  let from = 0;
  return findMergedBefore(increments, nowMs - limits.backupMergedGraceMs).flatMap(
    (mergedIncrement) => {
      while ((small[from]?.firstIndex ?? mergedIncrement.firstIndex) < mergedIncrement.firstIndex)
        from++;
      const parts: StoredIncrement[] = [];
      for (let at = from; at < small.length; at++) {
        const part = small[at] as StoredIncrement;
        if (part.firstIndex > mergedIncrement.lastIndex) break;
        if (part.lastIndex <= mergedIncrement.lastIndex) parts.push(part);
      }
      return parts.length === 0 ? [] : [{ mergedIncrement, parts }];
    },
  );
}
