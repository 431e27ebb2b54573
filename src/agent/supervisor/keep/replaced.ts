// Compares a directory with its latest save, and decides by that how long the contents that a load
// replaces are retained.
import { existsSync, readdirSync, renameSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { limits } from '../../../base/index.ts';
import { readHandleFully } from '../../../io/directories/index.ts';
import {
  type DirectoryMark,
  readMetadata,
  recreateEmpty,
  removeMetadata,
  removeTree,
  replacedDirectory,
  writeMetadata,
} from './metadata.ts';
import { hashPart } from './packs.ts';
import type { LocalSaveEntry } from './save-list.ts';
import { readSaveRecord, type SaveRecord } from './save-record.ts';
import type { KeptLocation } from './saver.ts';
import { joinRawPath, type ScannedFile, scanDirectory } from './scan.ts';

/**
 * - `saved`: an earlier state that the store has had.
 * - `unsaved`: an earlier state with changes that the next machine may not have received.
 * - `foreign`: anything else, including whatever releases up to 0.4.0 replaced.
 */
export type ReplacedKind = 'saved' | 'unsaved' | 'foreign';

const kindFile = 'replaced.kind';

/** Compares a directory that belongs to the store with its latest save. */
export async function classifyContents(
  root: string,
  excludedPaths: readonly string[] | undefined,
  { state }: DirectoryMark,
): Promise<ReplacedKind> {
  try {
    const record = readSaveRecord(root);
    if (record === null || record.isContested) return 'unsaved';
    if (!record.isConsistent && state !== 'loaded') return 'unsaved';
    const known = new Map(record.known.map((entry) => [entry.path, entry]));
    for (const file of await scanDirectory(root, excludedPaths)) {
      if (!(await isSaved(root, file, known.get(file.path)))) return 'unsaved';
    }
    return 'saved';
  } catch {
    // Unreadable contents must not prevent the load.
    return 'unsaved';
  }
}

/** Returns true if no entry was added, removed or changed since the save. Times do not count. */
export async function equalsSave(
  { excludedPaths, root }: KeptLocation,
  saved: SaveRecord,
): Promise<boolean> {
  const known = new Map(saved.known.map((entry) => [entry.path, entry]));
  const files = await scanDirectory(root, excludedPaths);
  if (files.length !== known.size) return false;
  for (const file of files) {
    const entry = known.get(file.path);
    if (entry?.mode !== file.mode || !(await isSaved(root, file, entry))) return false;
  }
  return true;
}

async function isSaved(
  root: string,
  { bytes, kind, path, stamp, target }: ScannedFile,
  entry: LocalSaveEntry | undefined,
): Promise<boolean> {
  if (entry?.kind !== kind || entry.target !== target) return false;
  if (kind !== 'file') return true;
  const lengths = entry.parts.map(([, , length]) => length);
  // Check the size first: earlier releases could save a truncated copy under the file's stamp.
  if (lengths.reduce((sum, length) => sum + length, 0) !== bytes) return false;
  if (stamp !== '' && stamp === entry.stamp) return true;
  await using file = await open(joinRawPath(root, path), 'r');
  let position = 0;
  for (const [i, length] of lengths.entries()) {
    const part = await readHandleFully(file, new Uint8Array(length), position);
    if (hashPart(part) !== entry.sums[i]) return false;
    position += length;
  }
  return true;
}

/**
 * Empties the directory for replaced contents, which are about to be of the given kind. Returns
 * text for the log about what happened to its earlier contents.
 */
export function prepareReplacedDirectory(root: string, kind: ReplacedKind): string {
  const directory = replacedDirectory(root);
  const earlier = readMetadata<ReplacedKind>(root, kindFile);
  let note = '';
  if (earlier !== 'saved' && existsSync(directory) && readdirSync(directory).length > 0) {
    const time = nextTime(dirname(directory));
    const name = `${earlier === 'unsaved' ? 'unsaved' : 'replaced'}-${time}`;
    const retained = join(dirname(directory), name);
    renameSync(directory, retained);
    note = `, and older ones in "${retained}"${pruneUnsaved(dirname(directory))}`;
  }
  // Contents without a kind are retained, so a crash from here on loses nothing.
  removeMetadata(root, kindFile);
  recreateEmpty(directory);
  writeMetadata(root, kindFile, kind);
  return note;
}

const listUnsaved = (parent: string): readonly string[] =>
  readdirSync(parent)
    .filter((name) => /^unsaved-\d{8}T\d{6}\.\d{3}Z$/.test(name))
    .sort();

/** Returns the time for a name that sorts last, even if the clock has gone back. */
function nextTime(parent: string): string {
  const latest = listUnsaved(parent).at(-1) ?? '';
  const latestMs = Date.parse(latest.replace(/^unsaved-(.{4})(..)(.{5})(..)/, '$1-$2-$3:$4:'));
  return new Date(Math.max(Date.now(), latestMs + 1 || 0)).toISOString().replace(/[-:]/g, '');
}

function pruneUnsaved(parent: string): string {
  const paths = listUnsaved(parent)
    .slice(0, -limits.keptUnsavedCopiesMax)
    .map((name) => join(parent, name));
  for (const path of paths) removeTree(path);
  return paths.map((path) => `; "${path}" was deleted`).join('');
}
