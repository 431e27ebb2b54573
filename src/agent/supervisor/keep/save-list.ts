import { constants } from 'node:buffer';
import { ClusterError, decodeText, limits } from '../../../base/index.ts';
import type { FilePart } from './packs.ts';
import type { FilePermissions, ScannedFile } from './scan.ts';
import { encodeInSlices } from './slices.ts';

/** A file, directory or link in a save. */
export type SaveEntry = Omit<ScannedFile, 'bytes' | 'stamp'> & {
  readonly parts: readonly FilePart[];
};

/**
 * A saved entry that also exists locally, with a stamp for detecting changes and the checksums of
 * its parts.
 */
export type LocalSaveEntry = SaveEntry & {
  readonly stamp: string;
  readonly sums: readonly string[];
};

export type ConsistentSave = {
  readonly name: string;
  /** The last time at which the directory was known to match this save. */
  readonly asOf: string;
};

/** The manifest of a save. 0.2.0 neither writes nor reads the optional fields. */
export type SaveManifest = {
  readonly format: 1;
  readonly savedAt: string;
  /** True if all files are from one point in time, or were prepared by a command. */
  readonly isConsistent: boolean;
  /** True if the program had exited. Releases up to 0.6.0 did not record it. */
  readonly isFinal?: boolean | undefined;
  /**
   * If this save's files are not from one point in time, the latest earlier save whose files are.
   */
  readonly lastConsistent?: ConsistentSave | undefined;
  /** The mode and owner of the directory itself. */
  readonly root?: FilePermissions | undefined;
  readonly entries: readonly SaveEntry[];
};

export const toSaveEntry = ({ stamp: _, sums: __, ...entry }: LocalSaveEntry): SaveEntry => entry;

export const encodeManifest = ({ entries, ...head }: SaveManifest): Promise<Uint8Array> =>
  encodeInSlices(head, 'entries', entries);

/** The largest object that is read. 0.2.0 wrote lists of any size that fits into a string. */
export const keptObjectBytesMax = constants.MAX_STRING_LENGTH;

/** Upper bounds for the JSON of an entry without its names, and of one part. */
const entryBytesMax = 130;
const partBytesMax = 40;

/**
 * Rejects a directory before anything is uploaded if its file list would be too large. @throws
 * ERR_TOO_LARGE
 */
export function checkManifestSize(root: string, found: readonly ScannedFile[]): void {
  let total = 0;
  for (const { bytes, path, target = '' } of found) {
    total += entryBytesMax + Buffer.byteLength(JSON.stringify(path + target));
    total += partBytesMax * Math.ceil(bytes / limits.keptChunkBytes);
  }
  if (total <= limits.keptListBytesMax) return;
  const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
  throw new ClusterError(
    'ERR_TOO_LARGE',
    `the list of the ${found.length} files in "${root}" would take ${mib(total)}, and the limit is ${mib(limits.keptListBytesMax)}: use --exclude, or split the directory into several --keep options`,
  );
}

/** @throws ERR_STORE_REFUSED, ERR_BACKUP_CORRUPT */
export function decodeManifest(name: string, bytes: Uint8Array): SaveManifest {
  const corrupt = (reason: string): ClusterError =>
    new ClusterError('ERR_BACKUP_CORRUPT', `"${name}" ${reason}`);
  let list: Partial<Record<keyof SaveManifest, unknown>> | null;
  try {
    list = JSON.parse(decodeText(bytes) ?? '') as typeof list;
  } catch {
    throw corrupt('is not valid JSON');
  }
  if (list?.format !== 1) {
    throw new ClusterError(
      'ERR_STORE_REFUSED',
      `Cannot read "${name}": it was written by a later release`,
    );
  }
  const { entries, isConsistent, isFinal, lastConsistent, root, savedAt } = list;
  if (typeof savedAt !== 'string' || !Array.isArray(entries) || !entries.every(isEntry)) {
    throw corrupt('is not a valid list of files');
  }
  if (root !== undefined && !isPermissions(root)) throw corrupt('has an invalid mode or owner');
  if (lastConsistent !== undefined && !isConsistentSave(lastConsistent)) {
    throw corrupt('has an invalid reference to the last consistent save');
  }
  const directories = new Set(
    entries.filter(({ kind }) => kind === 'folder').map(({ path }) => path),
  );
  if (entries.some((entry) => escapes(entry, directories))) {
    throw corrupt('names files outside its directory');
  }
  return {
    format: 1,
    savedAt,
    isConsistent: isConsistent === true,
    isFinal: typeof isFinal === 'boolean' ? isFinal : undefined,
    lastConsistent,
    root,
    entries,
  };
}

function isPermissions(value: unknown): value is FilePermissions {
  const { gid, mode, uid } = (value ?? {}) as Partial<Record<keyof FilePermissions, unknown>>;
  return [mode, uid, gid].every(isCount);
}

function isConsistentSave(value: unknown): value is ConsistentSave {
  const { asOf, name } = (value ?? {}) as Partial<Record<keyof ConsistentSave, unknown>>;
  return typeof asOf === 'string' && typeof name === 'string' && /^saves\/\d+-\d+$/.test(name);
}

function isEntry(value: unknown): value is SaveEntry {
  const { changedMs, kind, parts, path, target } = (value ?? {}) as Partial<
    Record<keyof SaveEntry, unknown>
  >;
  return (
    typeof path === 'string' &&
    (kind === 'link' ? typeof target === 'string' : kind === 'file' || kind === 'folder') &&
    typeof changedMs === 'number' &&
    isPermissions(value) &&
    Array.isArray(parts) &&
    parts.every(isPart)
  );
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;

const isPart = (part: unknown): boolean =>
  Array.isArray(part) && typeof part[0] === 'string' && isCount(part[1]) && isCount(part[2]);

/** Returns true if loading the entry could write outside the directory. */
function escapes({ kind, path }: SaveEntry, directories: ReadonlySet<string>): boolean {
  // Paths are written as Latin-1, which would turn U+012E into "." and U+012F into "/".
  if (/[\u0100-\uffff]/.test(path)) return true;
  if (path.split('/').some((name) => ['', '.', '..'].includes(name))) return true;
  // Links are created last, so only a link can be created through another link.
  const slash = path.lastIndexOf('/');
  return kind === 'link' && slash >= 0 && !directories.has(path.slice(0, slash));
}
