import {
  closeSync,
  lchownSync,
  lutimesSync,
  mkdirSync,
  openSync,
  symlinkSync,
  writeSync,
} from 'node:fs';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import { ClusterError, limits } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { packsFolder } from './names.ts';
import { type Part, type Sealing, sumOf } from './packs.ts';
import { setPermissions } from './permissions.ts';
import { decodeList, type Entry, type Known, type SaveList } from './save-list.ts';
import { at, scan, stampStepMs } from './scan.ts';
import { filesPerTurn } from './slices.ts';

export type Source = { readonly store: ObjectStore; readonly sealing: Sealing };

/** @throws ERR_BACKUP_CORRUPT if the object is corrupt or missing. */
export async function readObject({ sealing, store }: Source, name: string): Promise<Uint8Array> {
  const bytes = await store.read(name);
  if (bytes !== null) return sealing.unseal(name, bytes);
  throw new ClusterError('ERR_BACKUP_CORRUPT', `"${name}" is missing from ${store.name}`);
}

export async function readList(source: Source, name: string): Promise<SaveList> {
  const bytes = await readObject(source, name);
  await turn();
  return decodeList(name, bytes);
}

/** Loads a save into the empty directory `root`, and resolves with the local state of its files. */
export async function load(
  source: Source,
  { entries }: SaveList,
  root: string,
  signal: AbortSignal,
): Promise<readonly Known[]> {
  const wanted = new Map<string, { file: number; part: Part; place: number; index: number }[]>();
  const sums = entries.map(({ parts }) => parts.map(() => ''));
  for (const [file, { kind, parts, path }] of entries.entries()) {
    if (kind === 'folder') mkdirSync(at(root, path), { mode: 0o700 });
    if (kind === 'file') closeSync(openSync(at(root, path), 'wx', 0o600));
    if (file % filesPerTurn === 0) await turn();
    let place = 0;
    for (const [index, part] of parts.entries()) {
      const [pack, , bytes] = part;
      const parts = wanted.get(pack) ?? [];
      wanted.set(pack, parts);
      parts.push({ file, part, place, index });
      place += bytes;
    }
  }
  const packs = [...wanted];
  const worker = async () => {
    for (let next = packs.pop(); next !== undefined; next = packs.pop()) {
      signal.throwIfAborted();
      const [pack, parts] = next;
      const contents = await readObject(source, packsFolder + pack);
      for (const [i, { file, index, part, place }] of parts.entries()) {
        if (i % filesPerTurn === 0) await turn();
        const [, from, length] = part;
        const bytes = contents.subarray(from, from + length);
        const path = entries[file]?.path ?? '';
        writeAt(at(root, path), bytes, place);
        (sums[file] ?? [])[index] = sumOf(bytes);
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
  // Create links last, so that nothing is written through one. Then set attributes, children before
  // their directories.
  for (const entry of entries)
    if (entry.kind === 'link') symlinkSync(latin1(entry.target), at(root, entry.path));
  for (const [i, entry] of entries.toReversed().entries()) {
    dress(root, entry);
    if (i % filesPerTurn === 0) await turn();
  }
  await sleep(stampStepMs + 10);
  const stamps = new Map((await scan(root)).map(({ path, stamp }) => [path, stamp]));
  return entries.map((entry, i) => ({
    ...entry,
    stamp: stamps.get(entry.path) ?? '',
    sums: sums[i] ?? [],
  }));
}

const latin1 = (text = ''): Buffer => Buffer.from(text, 'latin1');

function writeAt(path: string | Buffer, bytes: Uint8Array, place: number): void {
  const file = openSync(path, 'r+');
  try {
    for (let done = 0; done < bytes.length; ) {
      done += writeSync(file, bytes, done, bytes.length - done, place + done);
    }
  } finally {
    closeSync(file);
  }
}

function dress(root: string, entry: Entry): void {
  const { changedMs, gid, kind, path, uid } = entry;
  const file = at(root, path);
  if (kind !== 'link') setPermissions(file, entry);
  else if (process.getuid?.() === 0) lchownSync(file, uid, gid);
  lutimesSync(file, changedMs / 1000, changedMs / 1000);
}
