import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { getErrorCode, utf8 } from '../../../base/index.ts';
import { createDirectories, replaceFile, replaceFileSync } from '../../../io/directories/index.ts';
import { hasProcFileSystem } from '../processes.ts';
import { applyPermissions, makeWritable, type PathPermissions } from './permissions.ts';
import {
  isReserved,
  joinRawPath,
  lostAndFound,
  metadataDirectory,
  readPermissions,
} from './scan.ts';

/**
 * Records the state of a kept directory's contents. They are replaced in steps, each of which is
 * safe to repeat.
 */
export type DirectoryMark = {
  readonly store: string;
  /** The store's directory or URL. 0.2.0 did not record it. */
  readonly address?: string;
  readonly holder: number;
  /**
   * - `leaving`: the previous contents are being moved aside.
   * - `entering`: the loaded contents are being moved into place.
   * - `loaded`: no program has changed the contents yet.
   * - `held`: the contents belong to `holder`.
   * - `left`: another machine has taken over since.
   * - `renewing`: everything is saved, and belongs to `holder` or to a later number that this
   *   machine is claiming.
   * - `copying`, `copy`: an incomplete or complete copy that is never saved.
   */
  readonly state:
    | 'leaving'
    | 'entering'
    | 'loaded'
    | 'held'
    | 'left'
    | 'renewing'
    | 'copying'
    | 'copy';
  /** The boot on which `holder` was claimed. Releases up to 0.6.0 did not record it. */
  readonly boot?: string | undefined;
  /** The cluster's note of the latest start with this directory by a release up to 0.6.0. */
  readonly note?: string | null;
  /**
   * The modes and owners to apply once the loaded contents are in place, at the end of the
   * `entering` state.
   */
  readonly permissions?: readonly PathPermissions[];
};

export const metadataPath = (root: string, name: string): string =>
  join(root, metadataDirectory, name);
/** The staging directory for a load, and the directory that retains the replaced contents. */
export const stagingDirectory = (root: string): string => metadataPath(root, 'new');
export const replacedDirectory = (root: string): string => metadataPath(root, 'replaced');

/** Reads a JSON file in `.doozer`. Returns `null` if it is missing or malformed. */
export function readMetadata<T>(root: string, file: string): T | null {
  try {
    return JSON.parse(readFileSync(metadataPath(root, file), 'utf8')) as T;
  } catch (error) {
    if (error instanceof SyntaxError || getErrorCode(error) === 'ENOENT') return null;
    throw error;
  }
}

/** Writes a JSON file in `.doozer` atomically. */
export function writeMetadata(root: string, file: string, value: unknown): void {
  createMetadataDirectory(root);
  replaceFileSync(metadataPath(root, file), JSON.stringify(value), { suffix: '.draft' });
}

/**
 * Like `writeMetadata`, but asynchronous, for files that are written while the program runs. Its
 * disk may be busy or frozen.
 */
export async function writeMetadataAsync(
  root: string,
  file: string,
  json: Uint8Array,
): Promise<void> {
  createMetadataDirectory(root);
  await replaceFile(metadataPath(root, file), json, { suffix: '.draft' });
}

/** Its parents stay open, because a load may give the directory to another user. */
export function createKeptDirectory(root: string): void {
  createDirectories(dirname(root));
  createDirectories(root, 0o700);
}

/**
 * Creates the kept directory if necessary, and `.doozer` in it, even if the directory is read-only.
 */
export function createMetadataDirectory(root: string): void {
  const path = join(root, metadataDirectory);
  if (existsSync(path)) return;
  createKeptDirectory(root);
  const before = { path: '', ...readPermissions(root) };
  makeWritable(root);
  createDirectories(path, 0o700);
  if (readPermissions(root).mode !== before.mode) applyPermissions(root, [before]);
}

export const removeMetadata = (root: string, file: string): void =>
  rmSync(metadataPath(root, file), { force: true });

export const removeMetadataAsync = (root: string, file: string): Promise<void> =>
  rm(metadataPath(root, file), { force: true });

export const modifiedAt = (root: string, file: string): string =>
  statSync(metadataPath(root, file)).mtime.toISOString();

export const readMark = (root: string): DirectoryMark | null =>
  readMetadata<DirectoryMark>(root, 'mark');
export const writeMark = (root: string, mark: DirectoryMark): void =>
  writeMetadata(root, 'mark', mark);
export const writeMarkAsync = (root: string, mark: DirectoryMark): Promise<void> =>
  writeMetadataAsync(root, 'mark', utf8(JSON.stringify(mark)));

/** Returns the ids of the stores from which the directory's contents were moved to another store. */
export const readFormerStores = (root: string): string[] =>
  [readMetadata<string[]>(root, 'former-stores') ?? []].flat();
export const addFormerStore = (root: string, id: string): void =>
  writeMetadata(root, 'former-stores', [...new Set([...readFormerStores(root), id])]);

export const listContents = (root: string): readonly string[] =>
  readdirSync(root, 'latin1').filter((name) => !isReserved(root, name));

/**
 * Replaces the directory's contents with the loaded ones, or resumes an interrupted replacement.
 */
export function swapContents(root: string, mark: DirectoryMark): DirectoryMark {
  let current = mark;
  const next = (state: DirectoryMark['state']) => {
    current = { ...current, state };
    writeMark(root, current);
  };
  if (current.state === 'leaving') {
    writeMark(root, current);
    moveAll(root, replacedDirectory(root));
    // Restrict the directory before private files enter it.
    applyPermissions(root, current.permissions?.filter(({ path }) => path === '') ?? []);
    next('entering');
  }
  if (current.state === 'entering') {
    moveAll(stagingDirectory(root), root);
    applyPermissions(root, current.permissions ?? []);
    next('loaded');
  }
  return current;
}

/** Returns a mount point inside the directory, which could not be moved aside, or `null`. */
export function findMountPoint(root: string): string | null {
  const lines = hasProcFileSystem ? readFileSync('/proc/self/mounts', 'utf8').split('\n') : [];
  const paths = lines.map((line) =>
    (line.split(' ')[1] ?? '').replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    ),
  );
  return paths.find((path) => path.startsWith(`${root}/`)) ?? null;
}

export function moveAll(from: string, to: string): void {
  createDirectories(to, 0o700);
  for (const directory of [from, to]) makeWritable(directory);
  for (const name of listContents(from)) {
    const source = joinRawPath(from, name);
    const isDirectory = makeWritable(source);
    if (!isReserved(to, name)) renameSync(source, joinRawPath(to, name));
    // The save contains a lost+found, and the target file system has its own.
    else if (!isDirectory || readdirSync(source).length > 0) {
      renameSync(source, joinRawPath(to, `${lostAndFound}.saved`));
    }
  }
}

/** Removes `path` recursively, including read-only directories. */
export function removeTree(path: string | Buffer): void {
  const unlock = (directory: Buffer): void => {
    if (!makeWritable(directory)) return;
    for (const name of readdirSync(directory, 'buffer')) {
      unlock(Buffer.concat([directory, Buffer.from('/'), name]));
    }
  };
  if (process.getuid?.() !== 0) unlock(Buffer.from(path));
  rmSync(path, { recursive: true, force: true });
}

export function removeContents(root: string): void {
  makeWritable(root);
  for (const name of listContents(root)) removeTree(joinRawPath(root, name));
}

export function recreateEmpty(directory: string): string {
  removeTree(directory);
  createDirectories(directory, 0o700);
  return directory;
}
