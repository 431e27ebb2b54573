// This machine's record of its latest save, stored in `.doozer/saved`.
import { packsFolder } from './names.ts';
import { modifiedAt, readOwn, removeOwn, writeOwnSlowly } from './own-files.ts';
import type { ConsistentSave, Entry, Known } from './save-list.ts';
import type { Permissions } from './scan.ts';
import { encodeInSlices } from './slices.ts';

/** A consistent save that is retained while newer saves are inconsistent. */
export type Fallback = ConsistentSave & { readonly packs: readonly string[] };

export type Saved = {
  readonly name: string;
  readonly isConsistent: boolean;
  /** The directory matched this save at that time. */
  readonly asOf: string;
  readonly root?: Permissions | undefined;
  readonly known: readonly Known[];
  readonly fallback?: Fallback | undefined;
};

export function packsOf(files: Iterable<Pick<Entry, 'parts'>>): Set<string> {
  const packs = new Set<string>();
  for (const { parts } of files) for (const [pack] of parts) packs.add(pack);
  return packs;
}

/** Returns the names of all objects that the save and its fallback need. */
export function objectsOf({ fallback, known, name }: Saved): Set<string> {
  const packs = [...packsOf(known), ...(fallback?.packs ?? [])].map((pack) => packsFolder + pack);
  return new Set([...packs, name, ...(fallback ? [fallback.name] : [])]);
}

export function readSaved(root: string): Saved | null {
  const saved = readOwn<Omit<Saved, 'asOf'> & { asOf?: string }>(root, 'saved');
  // 0.2.0 did not record `asOf`.
  return saved && { ...saved, asOf: saved.asOf ?? modifiedAt(root, 'saved') };
}

export async function writeSaved(root: string, { known, ...head }: Saved): Promise<void> {
  try {
    await writeOwnSlowly(root, 'saved', await encodeInSlices(head, 'known', known));
  } catch {
    // An outdated record would be mistaken for the latest save.
    removeOwn(root, 'saved');
  }
}
