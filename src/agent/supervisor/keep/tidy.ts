import { beginningOf } from './holders.ts';
import { readList, type Source } from './load.ts';
import {
  holderIn,
  holderName,
  holdersFolder,
  packsFolder,
  savesFolder,
  startedFolder,
} from './names.ts';
import { objectsOf, packsOf, type Saved } from './saved.ts';
import { unlessCorrupt } from './verify.ts';

/**
 * Removes objects that are unused now and were already unused at the previous call (`before`),
 * since another machine may be loading an older save. Returns the objects that are unused now.
 */
export async function tidy(
  source: Source,
  holder: number,
  saved: Saved,
  before: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const { store } = source;
  const needed = objectsOf(saved);
  // A machine with a later claim may still start, from the save that the claim names.
  for await (const { name } of store.list(holdersFolder, holderName(holder))) {
    const from = await beginningOf(store, name);
    // That machine may be uploading packs that no save references yet.
    if (from === null) return new Set();
    if (needed.has(from)) continue;
    needed.add(from);
    const list = await unlessCorrupt(readList(source, from));
    for (const pack of packsOf(list?.entries ?? [])) needed.add(packsFolder + pack);
  }
  const needless = new Set<string>();
  for (const folder of [savesFolder, packsFolder, holdersFolder, startedFolder]) {
    const isNumbered = folder === holdersFolder || folder === startedFolder;
    for await (const { name } of store.list(folder)) {
      if (isNumbered ? holderIn(name) < holder : !needed.has(name)) needless.add(name);
    }
  }
  await store.remove([...needless].filter((name) => before.has(name)));
  return needless;
}
