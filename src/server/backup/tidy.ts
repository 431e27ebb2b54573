import { limits } from '../../base/index.ts';
import type { FullObject, LogObject, Vault } from './catalogue.ts';
import { readFullCopy, readFullState } from './full-copy.ts';
import { readSound } from './merge.ts';
import { markerName } from './names.ts';
import { provedFull } from './proof.ts';
import {
  firstKept,
  type Holdings,
  type KeepRule,
  mergedBefore,
  superfluous,
  type When,
} from './retention.ts';
import { isCorrupt } from './seal.ts';

/**
 * Deletes the expired objects of an epoch. Its latest verified full copy is retained, unless
 * `isProved` says that a later epoch has one.
 *
 * @throws ERR_STORE_REFUSED without permission to delete.
 */
export async function tidy(
  vault: Vault,
  held: Holdings,
  keep: KeepRule,
  when: When,
  isProved: boolean,
): Promise<{ readonly removed: number; readonly isProved: boolean }> {
  const gone = new Set<string>();
  const remove = async (names: readonly string[]) => {
    for (let at = 0; at < names.length; at += limits.storePageNames) {
      await vault.store.remove(names.slice(at, at + limits.storePageNames));
    }
    for (const name of names) gone.add(name);
  };
  const proved = isProved ? null : await provedFull(vault, held.fulls);
  const end = { isProved: isProved || proved !== null };
  const merged = settled(held, when.nowMs);
  const isDue = merged.length + superfluous(held, keep, when, proved?.full ?? null).length > 0;
  if (!isDue) return { ...end, removed: 0 };
  // Test the permission to delete before reading anything.
  await vault.store.remove([`${markerName}-none`]);
  for (const { final, parts } of merged) {
    // If the merged increment is damaged, delete it and keep its parts to be merged again.
    const isSound = (await readSound(vault, final)) !== null;
    await remove(isSound ? parts.map(({ name }) => name) : [final.name]);
  }
  for (;;) {
    const left = {
      logs: held.logs.filter(({ name }) => !gone.has(name)),
      fulls: held.fulls.filter(({ names }) => !names.some((name) => gone.has(name))),
    };
    const names = superfluous(left, keep, when, proved?.full ?? null);
    const first = firstKept(left, keep, when);
    if (names.length === 0 || first === null || (await isReadable(vault, first))) {
      await remove(names);
      return { ...end, removed: gone.size };
    }
    // The base copy is unreadable. Delete it, so that the previous one becomes the base.
    await remove(first.names);
  }
}

async function isReadable(vault: Vault, { full }: FullObject): Promise<boolean> {
  try {
    await readFullState(vault, full, await readFullCopy(vault, full));
    return true;
  } catch (error) {
    if (isCorrupt(error)) return false;
    throw error;
  }
}

/** Returns each merged increment that is old enough, with the parts that it replaces. */
function settled(
  { logs }: Holdings,
  nowMs: number,
): { readonly final: LogObject; readonly parts: readonly LogObject[] }[] {
  const small = logs.filter(({ isFinal }) => !isFinal);
  let from = 0;
  return mergedBefore(logs, nowMs - limits.backupPartsMs).flatMap((final) => {
    while ((small[from]?.first ?? final.first) < final.first) from++;
    const parts: LogObject[] = [];
    for (let at = from; at < small.length; at++) {
      const part = small[at] as LogObject;
      if (part.first > final.last) break;
      if (part.last <= final.last) parts.push(part);
    }
    return parts.length === 0 ? [] : [{ final, parts }];
  });
}
