import { limits } from '../../../base/index.ts';
import type { StoredObject } from '../../../io/interfaces/index.ts';
import { readBaseSave } from './holders.ts';
import { readSaveManifest, type SaveSource } from './load.ts';
import {
  holderName,
  holdersPrefix,
  packsPrefix,
  parseHolder,
  savesPrefix,
  startedPrefix,
} from './names.ts';
import { referencedObjects, referencedPacks, type SaveRecord } from './save-record.ts';
import { unlessCorrupt } from './verify.ts';

/**
 * Removes objects that are unused now and were already unused at the previous call (`before`),
 * since another machine may be loading an older save. Returns the objects that are unused now.
 */
export async function pruneSaves(
  source: SaveSource,
  holder: number,
  saved: SaveRecord,
  before: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const { store } = source;
  const needed = referencedObjects(saved);
  // Another machine that has claimed a later holder number may still load the save that its claim
  // refers to, so keep that save.
  for await (const { name } of store.list(holdersPrefix, holderName(holder))) {
    const from = await readBaseSave(store, name);
    // That machine starts from its local data, and may be uploading objects that no save references
    // yet, so delete nothing.
    if (from === null) return new Set();
    if (needed.has(from)) continue;
    needed.add(from);
    const list = await unlessCorrupt(readSaveManifest(source, from));
    for (const pack of referencedPacks(list?.entries ?? [])) needed.add(packsPrefix + pack);
  }
  const unreferenced = new Set<string>();
  for (const prefix of [savesPrefix, packsPrefix, holdersPrefix, startedPrefix]) {
    const isNumbered = prefix === holdersPrefix || prefix === startedPrefix;
    for await (const { name } of store.list(prefix)) {
      if (isNumbered ? parseHolder(name) < holder : !needed.has(name)) unreferenced.add(name);
    }
  }
  await store.remove([...unreferenced].filter((name) => before.has(name)));
  return unreferenced;
}

/**
 * Returns the objects that were already unused `limits.keptPruneMs` before the latest save, by the store's
 * clock. They stand in for the previous call of `pruneSaves`, which a short run never makes.
 */
export async function listLongUnused(source: SaveSource): Promise<ReadonlySet<string>> {
  const { store } = source;
  const saves: StoredObject[] = [];
  for await (const save of store.list(savesPrefix)) saves.push(save);
  const cutoffMs = (saves.at(-1)?.storedAtMs ?? 0) - limits.keptPruneMs;
  const baseIndex = saves.findIndex(({ storedAtMs }) => storedAtMs > cutoffMs) - 1;
  const base = saves[baseIndex];
  if (base === undefined || baseIndex === 0) return new Set();
  const manifest = await unlessCorrupt(readSaveManifest(source, base.name));
  const used = new Set([...referencedPacks(manifest?.entries ?? [])].map((id) => packsPrefix + id));
  const unused = new Set(saves.slice(0, baseIndex).map(({ name }) => name));
  for await (const { name, storedAtMs } of store.list(packsPrefix))
    if (storedAtMs < base.storedAtMs && !used.has(name)) unused.add(name);
  for (const prefix of [holdersPrefix, startedPrefix]) {
    for await (const { name } of store.list(prefix))
      if (parseHolder(name) < parseHolder(base.name)) unused.add(name);
  }
  return unused;
}
