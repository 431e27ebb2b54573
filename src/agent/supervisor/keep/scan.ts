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
import { ClusterError, errorCodeOf, limits } from '../../../base/index.ts';
import { filesPerTurn } from './slices.ts';

export type Permissions = { readonly mode: number; readonly uid: number; readonly gid: number };

/**
 * An entry found by a scan. Names are decoded as Latin-1, one character per byte, because not all
 * are valid UTF-8.
 */
export type Found = Permissions & {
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
export const ownFolder = '.doozer';

/** File system clocks advance in steps of up to 10 ms. */
export const stampStepMs = 50;

export const at = (root: string, path: string): string | Buffer =>
  /^[\x00-\x7f]*$/.test(path)
    ? `${root}/${path}`
    : Buffer.concat([Buffer.from(`${root}/`), Buffer.from(path, 'latin1')]);

/** Decodes a path for display. */
export const shownPath = (path: string): string => Buffer.from(path, 'latin1').toString();

export function permissionsOf(folder: string): Permissions {
  const { gid, mode, uid } = statSync(folder);
  return { mode: mode & 0o7777, uid, gid };
}

export const lostAndFound = 'lost+found';

/** Returns true if `name`, an entry of `root`, belongs to doozer or to the file system. */
export function isReserved(root: string, name: string): boolean {
  if (name !== lostAndFound) return name === ownFolder;
  try {
    accessSync(at(root, name), constants.R_OK);
    return statSync(root).dev !== statSync(`${root}/..`).dev;
  } catch (error) {
    return errorCodeOf(error) === 'EACCES';
  }
}

/** Yields all entries recursively, parents before children. Skips sockets and devices. */
export function* filesIn(
  root: string,
  excluded: readonly string[] = [],
  folder = '',
): Generator<Found> {
  const names = unlessGone(() => readdirSync(at(root, folder), 'latin1'), folder === '');
  for (const name of names ?? []) {
    const path = folder + name;
    if (isReserved(root, path) || excluded.includes(path)) continue;
    const stats = unlessGone(() => lstatSync(at(root, path)));
    if (stats === null) continue;
    if (stats.isDirectory()) {
      yield foundAs(path, 'folder', stats);
      yield* filesIn(root, excluded, `${path}/`);
    } else if (stats.isFile()) yield foundAs(path, 'file', stats);
    else if (stats.isSymbolicLink()) {
      const target = unlessGone(() => readlinkSync(at(root, path), 'latin1'));
      if (target !== null) yield { ...foundAs(path, 'link', stats), target };
    }
  }
}

export const stampOf = ({ ctimeMs, ino, mtimeMs, size }: Stats): string =>
  ctimeMs > Date.now() - stampStepMs ? '' : `${ino} ${size} ${ctimeMs} ${mtimeMs}`;

const foundAs = (path: string, kind: Found['kind'], stats: Stats): Found => ({
  path,
  kind,
  mode: stats.mode & 0o7777,
  uid: stats.uid,
  gid: stats.gid,
  changedMs: Math.round(stats.mtimeMs),
  bytes: kind === 'file' ? stats.size : 0,
  stamp: stampOf(stats),
});

/** Returns `null` if the file has disappeared, since the program may delete it at any time. */
function unlessGone<T>(look: () => T, isNeeded = false): T | null {
  try {
    return look();
  } catch (error) {
    if (!isNeeded && ['ENOENT', 'ENOTDIR'].includes(errorCodeOf(error))) return null;
    throw error;
  }
}

/** Collects `walkFiles`, yielding to the event loop regularly. @throws ERR_TOO_LARGE */
export async function scan(
  root: string,
  excluded: readonly string[] = [],
): Promise<readonly Found[]> {
  const all: Found[] = [];
  for (const found of filesIn(root, excluded)) {
    all.push(found);
    if (all.length > limits.keptFilesMax) {
      throw new ClusterError(
        'ERR_TOO_LARGE',
        `"${root}" contains more than ${limits.keptFilesMax} files`,
      );
    }
    if (all.length % filesPerTurn === 0) await turn();
  }
  return all;
}
