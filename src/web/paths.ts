// Tree paths and their URLs in the web view.
import * as paths from '../core/paths/index.ts';

// The page's paths arrive in JSON and in URLs, so they are strings. These functions accept any string.
export const joinPath = (directory: string, name: string): string =>
  paths.joinPath(directory as paths.Path, name);
export const parentPath = paths.parentPath as (path: string) => string | null;
export const baseName = paths.baseName as (path: string) => string;
export const comparePaths = paths.comparePaths as (a: string, b: string) => number;

/** Returns the ancestors of a path, starting with the root. */
export const ancestorPaths = (path: string): string[] =>
  paths.ancestorPaths(path as paths.Path).reverse();

/** Returns the URL of a path, which always ends in a slash. */
export const toUrl = (path: string): string =>
  path === '/' ? '/' : `${path.split('/').map(encodeURIComponent).join('/')}/`;

/** Parses a URL of the tree into a path and the terms of a search. */
export function parseLocation({ pathname, search }: Location | URL) {
  const { filter = '', value = '' } = Object.fromEntries(new URLSearchParams(search));
  let path = pathname.replace(/\/$/, '');
  try {
    path = decodeURIComponent(path);
  } catch {
    // Keep the path as it is if the encoding is invalid.
  }
  return { path: path === '' ? '/' : path, filter, value };
}

export const isPath = (text: string): boolean => paths.parsePath(text) !== null;

/** Returns true for /ctl and the paths below it. */
export const isControlPath = (path: string): boolean =>
  `${path}/`.startsWith(`${paths.controlDirectory}/`);
