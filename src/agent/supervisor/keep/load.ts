import { closeSync, lchownSync, lutimesSync, mkdirSync, openSync, symlinkSync } from 'node:fs';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import { ClusterError, limits } from '../../../base/index.ts';
import { writeFully } from '../../../io/directories/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { flushPaths, isFlushUnsupported } from './flush.ts';
import { packsPrefix } from './names.ts';
import { type FilePart, hashPart, type ObjectSealer } from './packs.ts';
import { setPermissions } from './permissions.ts';
import {
  decodeManifest,
  type LocalSaveEntry,
  type SaveEntry,
  type SaveManifest,
} from './save-list.ts';
import { joinRawPath, scanDirectory, stampStepMs } from './scan.ts';
import { filesPerSlice } from './slices.ts';

export type SaveSource = { readonly store: ObjectStore; readonly sealing: ObjectSealer };

/** @throws ERR_BACKUP_CORRUPT if the object is corrupt or missing. */
export async function readObject(
  { sealing, store }: SaveSource,
  name: string,
): Promise<Uint8Array> {
  const bytes = await store.read(name);
  if (bytes !== null) return sealing.unseal(name, bytes);
  throw new ClusterError('ERR_BACKUP_CORRUPT', `"${name}" is missing from ${store.name}`);
}

export async function readSaveManifest(source: SaveSource, name: string): Promise<SaveManifest> {
  const bytes = await readObject(source, name);
  await turn();
  return decodeManifest(name, bytes);
}

/**
 * Loads a save durably into the empty directory `root`, and resolves with the local state of its
 * files.
 */
export async function loadSave(
  source: SaveSource,
  { entries }: SaveManifest,
  root: string,
  signal: AbortSignal,
): Promise<readonly LocalSaveEntry[]> {
  const partsByPack = new Map<
    string,
    { fileIndex: number; part: FilePart; fileOffset: number; partIndex: number }[]
  >();
  const sums = entries.map(({ parts }) => parts.map(() => ''));
  for (const [fileIndex, { kind, parts, path }] of entries.entries()) {
    if (kind === 'folder') mkdirSync(joinRawPath(root, path), { mode: 0o700 });
    if (kind === 'file') closeSync(openSync(joinRawPath(root, path), 'wx', 0o600));
    if (fileIndex % filesPerSlice === 0) await turn();
    let fileOffset = 0;
    for (const [partIndex, part] of parts.entries()) {
      const [pack, , bytes] = part;
      const parts = partsByPack.getOrInsert(pack, []);
      parts.push({ fileIndex, part, fileOffset, partIndex });
      fileOffset += bytes;
    }
  }
  const packs = [...partsByPack];
  const worker = async () => {
    for (let next = packs.pop(); next !== undefined; next = packs.pop()) {
      signal.throwIfAborted();
      const [pack, parts] = next;
      const contents = await readObject(source, packsPrefix + pack);
      for (const [i, { fileIndex, partIndex, part, fileOffset }] of parts.entries()) {
        if (i % filesPerSlice === 0) await turn();
        const [, from, length] = part;
        const bytes = contents.subarray(from, from + length);
        const path = entries[fileIndex]?.path ?? '';
        writeAt(joinRawPath(root, path), bytes, fileOffset);
        (sums[fileIndex] ?? [])[partIndex] = hashPart(bytes);
      }
    }
  };
  const workers = Array.from({ length: limits.keptCallsMax }, worker);
  await Promise.all(workers).catch(async (error: unknown) => {
    // The caller removes the directory, so no worker may still be writing to it.
    packs.length = 0;
    await Promise.allSettled(workers);
    throw error;
  });
  // An entry cannot be flushed once its mode denies access.
  if (entries.some(deniesOwnerAccess)) await flushEntries(root, entries, signal);
  // Create links last, so that nothing is written through one. Then set attributes, children before
  // their directories.
  for (const entry of entries)
    if (entry.kind === 'link') symlinkSync(latin1(entry.target), joinRawPath(root, entry.path));
  for (const [i, entry] of entries.toReversed().entries()) {
    restoreAttributes(root, entry);
    if (i % filesPerSlice === 0) await turn();
  }
  await flushEntries(root, entries, signal);
  await sleep(stampStepMs + 10);
  const stamps = new Map((await scanDirectory(root)).map(({ path, stamp }) => [path, stamp]));
  return entries.map((entry, i) => ({
    ...entry,
    stamp: stamps.get(entry.path) ?? '',
    sums: sums[i] ?? [],
  }));
}

function deniesOwnerAccess({ kind, mode }: SaveEntry): boolean {
  const needed = kind === 'folder' ? 0o500 : 0o400;
  return (mode & needed) !== needed;
}

async function flushEntries(
  root: string,
  entries: readonly SaveEntry[],
  signal: AbortSignal,
): Promise<void> {
  const paths = entries.filter(({ kind }) => kind !== 'link').map(({ path }) => path);
  const { errorByPath } = await flushPaths(root, [...paths, ''], signal);
  signal.throwIfAborted();
  for (const error of errorByPath.values()) if (!isFlushUnsupported(error)) throw error;
}

const latin1 = (text = ''): Buffer => Buffer.from(text, 'latin1');

function writeAt(path: string | Buffer, bytes: Uint8Array, offset: number): void {
  const file = openSync(path, 'r+');
  try {
    writeFully(file, bytes, offset);
  } finally {
    closeSync(file);
  }
}

function restoreAttributes(root: string, entry: SaveEntry): void {
  const { changedMs, gid, kind, path, uid } = entry;
  const file = joinRawPath(root, path);
  if (kind !== 'link') setPermissions(file, entry);
  else if (process.getuid?.() === 0) lchownSync(file, uid, gid);
  lutimesSync(file, changedMs / 1000, changedMs / 1000);
}
