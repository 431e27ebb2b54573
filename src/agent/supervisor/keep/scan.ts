import {
  accessSync,
  constants,
  lstatSync,
  readdirSync,
  readlinkSync,
  type Stats,
  statSync,
} from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { ClusterError, getErrorCode, limits } from '../../../base/index.ts';
import { filesPerSlice } from './slices.ts';

export type FilePermissions = { readonly mode: number; readonly uid: number; readonly gid: number };

/**
 * An entry found by a scan. Names are decoded as Latin-1, one character per byte, because not all
 * are valid UTF-8.
 */
export type ScannedFile = FilePermissions & {
  /** Relative to the scanned directory. */
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'link';
  /** The target of a link. */
  readonly target?: string;
  readonly changedMs: number;
  readonly bytes: number;
  /**
   * Changes with each modification. Empty if the file changed so recently that the next change
   * might not be visible.
   */
  readonly stamp: string;
};

/**
 * doozer's metadata directory. It is inside the kept directory so that it is on the same file
 * system, even under a mount point.
 */
export const metadataDirectory = '.doozer';

/** File system clocks advance in steps of up to 10 ms. */
export const stampStepMs = 50;

export const joinRawPath = (root: string, path: string): string | Buffer =>
  /^[\x00-\x7f]*$/.test(path)
    ? `${root}/${path}`
    : Buffer.concat([Buffer.from(`${root}/`), Buffer.from(path, 'latin1')]);

/** Decodes a path for display. */
export const displayPath = (path: string): string => Buffer.from(path, 'latin1').toString();

export function readPermissions(directory: string): FilePermissions {
  const { gid, mode, uid } = statSync(directory);
  return { mode: mode & 0o7777, uid, gid };
}

export const lostAndFound = 'lost+found';

/** Returns true if `name`, an entry of `root`, belongs to doozer or to the file system. */
export function isReserved(root: string, name: string): boolean {
  if (name !== lostAndFound) return name === metadataDirectory;
  try {
    accessSync(joinRawPath(root, name), constants.R_OK);
    return statSync(root).dev !== statSync(`${root}/..`).dev;
  } catch (error) {
    return getErrorCode(error) === 'EACCES';
  }
}

/** Yields all entries recursively, parents before children. Skips sockets and devices. */
export function* walkFiles(
  root: string,
  excluded: readonly string[] = [],
  directory = '',
): Generator<ScannedFile> {
  const names = unlessGone(
    () => readdirSync(joinRawPath(root, directory), 'latin1'),
    directory === '',
  );
  for (const name of names ?? []) {
    const path = directory + name;
    if (isReserved(root, path) || excluded.includes(path)) continue;
    const stats = unlessGone(() => lstatSync(joinRawPath(root, path)));
    if (stats === null) continue;
    if (stats.isDirectory()) {
      yield toScannedFile(path, 'folder', stats);
      yield* walkFiles(root, excluded, `${path}/`);
    } else if (stats.isFile()) yield toScannedFile(path, 'file', stats);
    else if (stats.isSymbolicLink()) {
      const target = unlessGone(() => readlinkSync(joinRawPath(root, path), 'latin1'));
      if (target !== null) yield { ...toScannedFile(path, 'link', stats), target };
    }
  }
}

export function changeStamp({ ctimeMs, ino, mode, mtimeMs, size }: Stats): string {
  if (ctimeMs > Date.now() - stampStepMs) return '';
  // Releases up to 0.4.0 could miss mapped writes, so the prefix makes readable files look changed.
  return `${mode & 0o400 ? '2 ' : ''}${ino} ${size} ${ctimeMs} ${mtimeMs}`;
}

const toScannedFile = (path: string, kind: ScannedFile['kind'], stats: Stats): ScannedFile => ({
  path,
  kind,
  mode: stats.mode & 0o7777,
  uid: stats.uid,
  gid: stats.gid,
  changedMs: Math.round(stats.mtimeMs),
  bytes: kind === 'file' ? stats.size : 0,
  stamp: changeStamp(stats),
});

/** Returns `null` if the file has disappeared, since the program may delete it at any time. */
function unlessGone<T>(read: () => T, isNeeded = false): T | null {
  try {
    return read();
  } catch (error) {
    if (!isNeeded && ['ENOENT', 'ENOTDIR'].includes(getErrorCode(error))) return null;
    throw error;
  }
}

/** Collects `walkFiles`, yielding to the event loop regularly. @throws ERR_TOO_LARGE */
export async function scanDirectory(
  root: string,
  excluded: readonly string[] = [],
): Promise<readonly ScannedFile[]> {
  const all: ScannedFile[] = [];
  for (const file of walkFiles(root, excluded)) {
    all.push(file);
    if (all.length > limits.keptFilesMax) {
      throw new ClusterError(
        'ERR_TOO_LARGE',
        `"${root}" contains more than ${limits.keptFilesMax} files`,
      );
    }
    if (all.length % filesPerSlice === 0) await turn();
  }
  return all;
}
