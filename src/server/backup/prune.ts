import { limits } from '../../base/index.ts';
import type { BackupStore, StoredFullCopy, StoredIncrement } from './catalogue.ts';
import { readFullCopy, readFullState } from './full-copy.ts';
import { readIntactIncrement } from './merge.ts';
import { markerName } from './names.ts';
import {
  type EpochObjects,
  findPrunable,
  findRetentionBase,
  mergedBefore,
  type RetentionPolicy,
  type RetentionTimes,
} from './retention.ts';
import { isCorrupt } from './seal.ts';
import { findVerifiedFullCopy } from './verify.ts';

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
): Promise<{ readonly removed: number; readonly isProved: boolean }> {
  const deleted = new Set<string>();
  const remove = async (names: readonly string[]) => {
    for (let at = 0; at < names.length; at += limits.storePageNames) {
      await backupStore.store.remove(names.slice(at, at + limits.storePageNames));
    }
    for (const name of names) deleted.add(name);
  };
  const verified = isProved ? null : await findVerifiedFullCopy(backupStore, objects.fulls);
  const end = { isProved: isProved || verified !== null };
  const merged = findReplacedParts(objects, times.nowMs);
  const isDue =
    merged.length + findPrunable(objects, keep, times, verified?.full ?? null).length > 0;
  if (!isDue) return { ...end, removed: 0 };
  // Test the permission to delete before reading anything.
  await backupStore.store.remove([`${markerName}-none`]);
  for (const { final, parts } of merged) {
    // If the merged increment is damaged, delete it and keep its parts to be merged again.
    const isIntact = (await readIntactIncrement(backupStore, final)) !== null;
    await remove(isIntact ? parts.map(({ name }) => name) : [final.name]);
  }
  for (;;) {
    const remaining = {
      logs: objects.logs.filter(({ name }) => !deleted.has(name)),
      fulls: objects.fulls.filter(({ names }) => !names.some((name) => deleted.has(name))),
    };
    const names = findPrunable(remaining, keep, times, verified?.full ?? null);
    const first = findRetentionBase(remaining, keep, times);
    if (names.length === 0 || first === null || (await isReadable(backupStore, first))) {
      await remove(names);
      return { ...end, removed: deleted.size };
    }
    // The full copy from which the retained log starts is unreadable. Delete it, so that the
    // previous full copy takes its place.
    await remove(first.names);
  }
}

async function isReadable(backupStore: BackupStore, { full }: StoredFullCopy): Promise<boolean> {
  try {
    await readFullState(backupStore, full, await readFullCopy(backupStore, full));
    return true;
  } catch (error) {
    if (isCorrupt(error)) return false;
    throw error;
  }
}

/** Returns each merged increment that is old enough, with the parts that it replaces. */
function findReplacedParts(
  { logs }: EpochObjects,
  nowMs: number,
): { readonly final: StoredIncrement; readonly parts: readonly StoredIncrement[] }[] {
  const small = logs.filter(({ isFinal }) => !isFinal);
  let from = 0;
  return mergedBefore(logs, nowMs - limits.backupMergedGraceMs).flatMap((final) => {
    while ((small[from]?.first ?? final.first) < final.first) from++;
    const parts: StoredIncrement[] = [];
    for (let at = from; at < small.length; at++) {
      const part = small[at] as StoredIncrement;
      if (part.first > final.last) break;
      if (part.last <= final.last) parts.push(part);
    }
    return parts.length === 0 ? [] : [{ final, parts }];
  });
}
