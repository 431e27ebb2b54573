import { type Path, rootPath } from '../paths/index.ts';
import type { Directories } from './directories.ts';
import type { PathMap } from './path-map.ts';
import type { File } from './types.ts';

/** The files and directories of a state. */
export type Namespace = {
  readonly files: PathMap<File>;
  readonly directories: Directories;
};

/** Returns the ancestor of `path` that is a file, or `null`. Only the first missing directory can be one. */
export function fileAbove({ files, directories }: Namespace, path: Path): Path | null {
  if (path === rootPath) return null;
  const end = path.indexOf('/', directories.nearestAbove(path).length + 1);
  if (end === -1) return null;
  const ancestor = path.slice(0, end) as Path;
  return files.has(ancestor) ? ancestor : null;
}

export const isBelowFile = (namespace: Namespace, path: Path): boolean =>
  fileAbove(namespace, path) !== null;

/** Returns true if no directory or ancestor file prevents writing a file at `path`. */
export const canHoldFile = (namespace: Namespace, path: Path): boolean =>
  namespace.files.has(path) || !(namespace.directories.has(path) || isBelowFile(namespace, path));
