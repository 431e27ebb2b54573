// This machine's record of its latest save, stored in `.doozer/saved`.

import { closeSync, existsSync, openSync } from 'node:fs';
import { readFully } from '../../../io/directories/index.ts';
import {
  metadataPath,
  modifiedAt,
  readMetadata,
  removeMetadataAsync,
  writeMetadataAsync,
} from './metadata.ts';
import { packsPrefix } from './names.ts';
import type { ConsistentSave, LocalSaveEntry, SaveEntry } from './save-list.ts';
import type { FilePermissions } from './scan.ts';
import { encodeInSlices } from './slices.ts';

/**
 * The latest point-in-time (consistent) save. It is retained while newer saves are inconsistent.
 */
export type FallbackSave = ConsistentSave & { readonly packs: readonly string[] };

export type SaveRecord = {
  readonly name: string;
  readonly isConsistent: boolean;
  readonly isFinal?: boolean | undefined;
  /** The last time at which the directory was known to match this save. */
  readonly asOf: string;
  readonly root?: FilePermissions | undefined;
  readonly known: readonly LocalSaveEntry[];
  readonly fallback?: FallbackSave | undefined;
  /** Another machine was already loading an earlier save, and may continue from that one. */
  readonly isContested?: boolean;
};

export function referencedPacks(files: Iterable<Pick<SaveEntry, 'parts'>>): Set<string> {
  const packs = new Set<string>();
  for (const { parts } of files) for (const [pack] of parts) packs.add(pack);
  return packs;
}

/** Returns the names of all objects that the save and its fallback need. */
export function referencedObjects({ fallback, known, name }: SaveRecord): Set<string> {
  const packs = [...referencedPacks(known), ...(fallback?.packs ?? [])].map(
    (pack) => packsPrefix + pack,
  );
  return new Set([...packs, name, ...(fallback ? [fallback.name] : [])]);
}

export function readSaveRecord(root: string): SaveRecord | null {
  const saved = readMetadata<Omit<SaveRecord, 'asOf'> & { asOf?: string }>(root, 'saved');
  // 0.2.0 did not record `asOf`.
  return saved && { ...saved, asOf: saved.asOf ?? modifiedAt(root, 'saved') };
}

/** Returns the name in the record without parsing its file list, which can be large. */
export function readSaveName(root: string): string | null {
  const path = metadataPath(root, 'saved');
  if (!existsSync(path)) return null;
  const file = openSync(path, 'r');
  try {
    const head = Buffer.from(readFully(file, new Uint8Array(64), 0)).toString('latin1');
    return /^\{"name":"([^"]+)"/.exec(head)?.[1] ?? readSaveRecord(root)?.name ?? null;
  } finally {
    closeSync(file);
  }
}

export async function writeSaveRecord(root: string, { known, ...head }: SaveRecord): Promise<void> {
  try {
    await writeMetadataAsync(root, 'saved', await encodeInSlices(head, 'known', known));
  } catch {
    // An outdated record would be mistaken for the latest save.
    await removeMetadataAsync(root, 'saved');
  }
}
