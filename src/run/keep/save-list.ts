import { ClusterError, decodeText, utf8 } from '../../base/index.ts';
import type { Part } from './packs.ts';
import type { Found } from './scan.ts';

/** A file, folder or link as it was saved. */
export type Entry = Omit<Found, 'bytes' | 'stamp'> & { readonly parts: readonly Part[] };

/** One that this machine has, too: what tells its next change, and the checksums of its parts. */
export type Known = Entry & { readonly stamp: string; readonly sums: readonly string[] };

/** What a save consists of. */
export type SaveList = {
  readonly format: 1;
  readonly savedAt: string;
  /** All of it is of one moment, or was made ready by a command. */
  readonly isConsistent: boolean;
  readonly entries: readonly Entry[];
};

export const listOf = (
  known: Iterable<Known>,
  isConsistent: boolean,
  savedAt: string,
): SaveList => ({
  format: 1,
  savedAt,
  isConsistent,
  entries: Array.from(known, ({ stamp: _, sums: __, ...entry }) => entry),
});

export const encodeList = (list: SaveList): Uint8Array => utf8(JSON.stringify(list));

/** @throws ERR_STORE_REFUSED, ERR_BACKUP_CORRUPT */
export function decodeList(name: string, bytes: Uint8Array): SaveList {
  const corrupt = (reason: string): ClusterError =>
    new ClusterError('ERR_BACKUP_CORRUPT', `"${name}" ${reason}`);
  let list: Partial<Record<keyof SaveList, unknown>> | null;
  try {
    list = JSON.parse(decodeText(bytes) ?? '') as typeof list;
  } catch {
    throw corrupt('is not valid JSON');
  }
  if (list?.format !== 1) {
    throw new ClusterError('ERR_STORE_REFUSED', `Cannot read "${name}": a later release wrote it`);
  }
  const { entries, isConsistent, savedAt } = list;
  if (typeof savedAt !== 'string' || !Array.isArray(entries) || !entries.every(isEntry)) {
    throw corrupt('is not a valid list of files');
  }
  const folders = new Set(entries.filter(({ kind }) => kind === 'folder').map(({ path }) => path));
  if (entries.some((entry) => escapes(entry, folders))) {
    throw corrupt('names files outside its folder');
  }
  return { format: 1, savedAt, isConsistent: isConsistent === true, entries };
}

function isEntry(value: unknown): value is Entry {
  const { changedMs, gid, kind, mode, parts, path, target, uid } = (value ?? {}) as Partial<
    Record<keyof Entry, unknown>
  >;
  return (
    typeof path === 'string' &&
    (kind === 'link' ? typeof target === 'string' : kind === 'file' || kind === 'folder') &&
    typeof changedMs === 'number' &&
    [mode, uid, gid].every(isCount) &&
    Array.isArray(parts) &&
    parts.every(isPart)
  );
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;

const isPart = (part: unknown): boolean =>
  Array.isArray(part) && typeof part[0] === 'string' && isCount(part[1]) && isCount(part[2]);

/** Returns true if loading the entry could write outside the directory. */
function escapes({ kind, path }: Entry, folders: ReadonlySet<string>): boolean {
  // Paths are written as Latin-1, which would turn U+012E into "." and U+012F into "/".
  if (/[\u0100-\uffff]/.test(path)) return true;
  if (path.split('/').some((name) => ['', '.', '..'].includes(name))) return true;
  // Links are created last, so only a link can be created through another link.
  const slash = path.lastIndexOf('/');
  return kind === 'link' && slash >= 0 && !folders.has(path.slice(0, slash));
}
