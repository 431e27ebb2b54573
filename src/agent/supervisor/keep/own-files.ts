import { execFile } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { errorCodeOf } from '../../../base/index.ts';
import { hasProc } from '../processes.ts';
import { applyPermissions, makeWritable, type PathPermissions } from './permissions.ts';
import { at, isReserved, lostAndFound, ownFolder, permissionsOf } from './scan.ts';

/** What a folder says of its contents. They change places in steps, each of which can be done again. */
export type Mark = {
  readonly store: string;
  /** The store's directory or URL. 0.2.0 did not record it. */
  readonly address?: string;
  readonly holder: number;
  /**
   * `leaving`: what was there before is moved aside. `entering`: what was loaded takes its place. `loaded`: no program has
   * changed it yet. `held`: it is the one of `holder`. `left`: another machine has gone on since. `renewing`: all of it is
   * saved, and it may be the one of `holder`, or of a later number that this machine takes.
   * `copying`, `copy`: it is made, or is, one that is never saved.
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
  /** What the cluster noted when a program last started with it here; not given: it noted nothing. */
  readonly note?: string | null;
  /** Applied at the end of `entering`. */
  readonly permissions?: readonly PathPermissions[];
};

const ownPath = (root: string, name: string): string => join(root, ownFolder, name);
/** Where a save is loaded, and where what it replaced remains. */
export const newFolder = (root: string): string => ownPath(root, 'new');
export const replacedFolder = (root: string): string => ownPath(root, 'replaced');

/** `null`: there is none that can be read. */
export function readOwn<T>(root: string, file: string): T | null {
  try {
    return JSON.parse(readFileSync(ownPath(root, file), 'utf8')) as T;
  } catch (error) {
    if (error instanceof SyntaxError || errorCodeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

/** Whole or not at all. */
export function writeOwn(root: string, file: string, value: unknown): void {
  const [path, draft] = draftOf(root, file);
  const fd = openSync(draft, 'w', 0o600);
  try {
    writeFileSync(fd, JSON.stringify(value));
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  renameSync(draft, path);
}

/** The same for what is large, and written while a program keeps the disk busy. */
export async function writeOwnSlowly(root: string, file: string, json: Uint8Array): Promise<void> {
  const [path, draft] = draftOf(root, file);
  await writeFile(draft, json, { mode: 0o600, flush: true });
  renameSync(draft, path);
}

/** Creates the kept folder if necessary, and `.doozer` in it, even if the folder is read-only. */
export function makeOwnFolder(root: string): void {
  const path = join(root, ownFolder);
  if (existsSync(path)) return;
  mkdirSync(root, { recursive: true });
  const before = { path: '', ...permissionsOf(root) };
  makeWritable(root);
  mkdirSync(path, { recursive: true, mode: 0o700 });
  if (permissionsOf(root).mode !== before.mode) applyPermissions(root, [before]);
}

function draftOf(root: string, file: string): readonly [path: string, draft: string] {
  makeOwnFolder(root);
  return [ownPath(root, file), ownPath(root, `${file}.draft`)];
}

export const removeOwn = (root: string, file: string): void =>
  rmSync(ownPath(root, file), { force: true });

export const modifiedAt = (root: string, file: string): string =>
  statSync(ownPath(root, file)).mtime.toISOString();

export const readMark = (root: string): Mark | null => readOwn<Mark>(root, 'mark');
export const writeMark = (root: string, mark: Mark): void => writeOwn(root, 'mark', mark);

export const contentsOf = (root: string): readonly string[] =>
  readdirSync(root, 'latin1').filter((name) => !isReserved(root, name));

/** Puts what was loaded in the place of what was there, or goes on with it: it may have been interrupted. */
export function changePlaces(root: string, mark: Mark): Mark {
  let now = mark;
  const next = (state: Mark['state']) => {
    now = { ...now, state };
    writeMark(root, now);
  };
  if (now.state === 'leaving') {
    writeMark(root, now);
    moveAll(root, replacedFolder(root));
    // Restrict the folder before private files enter it.
    applyPermissions(root, now.permissions?.filter(({ path }) => path === '') ?? []);
    next('entering');
  }
  if (now.state === 'entering') {
    moveAll(newFolder(root), root);
    applyPermissions(root, now.permissions ?? []);
    next('loaded');
  }
  return now;
}

/** A disk that is mounted somewhere in the folder, and so cannot change places; `null`: there is none. */
export function mountIn(root: string): string | null {
  const lines = hasProc ? readFileSync('/proc/self/mounts', 'utf8').split('\n') : [];
  const paths = lines.map((line) =>
    (line.split(' ')[1] ?? '').replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    ),
  );
  return paths.find((path) => path.startsWith(`${root}/`)) ?? null;
}

export function moveAll(from: string, to: string): void {
  mkdirSync(to, { recursive: true, mode: 0o700 });
  for (const folder of [from, to]) makeWritable(folder);
  for (const name of contentsOf(from)) {
    const source = at(from, name);
    const isFolder = makeWritable(source);
    if (!isReserved(to, name)) renameSync(source, at(to, name));
    // The save contains a lost+found, and the target file system has its own.
    else if (!isFolder || readdirSync(source).length > 0) {
      renameSync(source, at(to, `${lostAndFound}.saved`));
    }
  }
}

/** Removes `path` recursively, including read-only directories. */
export function removeTree(path: string | Buffer): void {
  const unlock = (folder: Buffer): void => {
    if (!makeWritable(folder)) return;
    for (const name of readdirSync(folder, 'buffer')) {
      unlock(Buffer.concat([folder, Buffer.from('/'), name]));
    }
  };
  if (process.getuid?.() !== 0) unlock(Buffer.from(path));
  rmSync(path, { recursive: true, force: true });
}

export function removeContents(root: string): void {
  makeWritable(root);
  for (const name of contentsOf(root)) removeTree(at(root, name));
}

export function emptied(folder: string): string {
  removeTree(folder);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return folder;
}

/** Resolves when the disk has all of it, as far as the system has a command for that. */
export async function syncDisk(root: string): Promise<void> {
  const run = promisify(execFile);
  await run('sync', ['-f', root]).catch(() => run('sync').catch(() => undefined));
}
