// Frees space in a store that rejects writes. Ordinary pruning follows only a successful save.
import { getErrorCode } from '../../../base/index.ts';
import type { ObjectStore, StoredObject } from '../../../io/interfaces/index.ts';
import { readBaseSave, readLatestState } from './holders.ts';
import { readIdentity } from './identity.ts';
import { readSaveManifest, type SaveSource } from './load.ts';
import { holderName, holdersPrefix, packsPrefix, parseHolder, savesPrefix } from './names.ts';
import { referencedPacks } from './save-record.ts';
import { unlessCorrupt } from './verify.ts';

type Writer = {
  readonly runName: string;
  /** Returns the highest holder number that this process has or has claimed, or 0. */
  readonly getHolder: () => number;
};

/** Runs `work`, and repeats it once if the store rejected it and had obsolete objects. */
export async function retryWithSpace<T>(
  source: SaveSource,
  writer: Writer,
  work: () => Promise<T>,
): Promise<T> {
  for (let isRetry = false; ; isRetry = true) {
    try {
      return await work();
    } catch (error) {
      // Servers have no common error for a full store.
      if (getErrorCode(error) !== 'ERR_STORE_REFUSED') throw error;
      const removedCount = await removeObsolete(source, writer).catch(() => 0);
      if (isRetry || removedCount === 0) throw error;
    }
  }
}

/** Decides by the store alone, because the local directory may be outdated or not yet loaded. */
async function removeObsolete(source: SaveSource, writer: Writer): Promise<number> {
  const { store } = source;
  if ((await readIdentity(source, writer.runName)) === null) return 0;
  const packs = await listAll(store, packsPrefix);
  const { latestHolder, save } = await readLatestState(store);
  const saves = await listAll(store, savesPrefix);
  const claims = await listAll(store, holdersPrefix, holderName(latestHolder));
  // If the latest save is damaged, an earlier one may be the only usable data.
  if (save !== null) await readSaveManifest(source, save);
  const retained = new Set(saves.map(({ name }) => name).filter((name) => name >= (save ?? '')));
  for (const { name } of claims) {
    const base = await readBaseSave(store, name);
    if (base !== null) retained.add(base);
  }
  const needed = await findNeededObjects(source, retained);
  const holders = [latestHolder, ...claims.map(({ name }) => parseHolder(name))];
  // Another machine may be uploading packs that no save references yet.
  const uploadsSinceMs = holders.every((holder) => holder <= writer.getHolder())
    ? Number.POSITIVE_INFINITY
    : (saves.find(({ name }) => name === save)?.storedAtMs ?? 0);
  const obsolete = [...saves, ...packs.filter(({ storedAtMs }) => storedAtMs < uploadsSinceMs)]
    .map(({ name }) => name)
    .filter((name) => !needed.has(name));
  await store.remove(obsolete);
  return obsolete.length;
}

/** Returns the saves, their consistent fallbacks, and the packs of both. */
async function findNeededObjects(
  source: SaveSource,
  retained: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const saves = new Set(retained);
  const needed = new Set<string>();
  for (const name of saves) {
    const manifest = await unlessCorrupt(readSaveManifest(source, name));
    needed.add(name);
    if (manifest?.lastConsistent) saves.add(manifest.lastConsistent.name);
    for (const pack of referencedPacks(manifest?.entries ?? [])) needed.add(packsPrefix + pack);
  }
  return needed;
}

async function listAll(
  store: ObjectStore,
  prefix: string,
  after?: string,
): Promise<StoredObject[]> {
  const objects: StoredObject[] = [];
  for await (const object of store.list(prefix, after)) objects.push(object);
  return objects;
}
