import { decodeAsciiRange, must } from '../../../base/index.ts';
import {
  commonPrefixLength,
  comparePaths,
  decodePathBytes,
  isBelow,
  isLaterSibling,
  type Path,
  type PathBytes,
  parsePath,
  rootPath,
} from '../../paths/index.ts';
import type { File } from '../types.ts';
import { Directories, directoryAt, isDeep, newEntries } from './directories.ts';
import type { FileRecord } from './file-record.ts';
import { PackedFilesBuilder } from './packed-files.ts';
import { PathMap, PathMapBuilder } from './path-map.ts';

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

/** A directory whose files are being added. */
type OpenDirectory = { readonly path: Path; count: number };

/** Builds the file and directory maps from files in walk order. */
export class NamespaceBuilder {
  readonly #files = new PackedFilesBuilder();
  readonly #shallow = new PathMapBuilder<number>();
  /**
   * Cannot use a `PathMapBuilder`, which needs sorted input: a deep directory may turn out to need
   * an entry only after its descendants were added.
   */
  #deep = PathMap.empty<number>();
  /** The directories with an entry, from the root to the parent of the last file. */
  readonly #open: OpenDirectory[] = [];
  /** The last file's path, and the offset of its final name. */
  #last: PathBytes | null = null;
  #nameAt = 0;

  constructor() {
    this.#enter(rootPath);
  }

  /** The number of files. */
  get size(): number {
    return this.#files.size;
  }

  /**
   * Validates and records the path of the next file. @returns the reason if the path is invalid,
   * otherwise `null`.
   */
  next(encodedPath: PathBytes): string | null {
    if (this.#last === null || !isLaterSibling(this.#last, this.#nameAt, encodedPath)) {
      const path = parsePath(
        decodeAsciiRange(encodedPath.bytes, encodedPath.at, encodedPath.length),
      );
      if (path === null) return 'malformed path';
      const last = this.#last && decodePathBytes(this.#last);
      if (last !== null && comparePaths(last, path) >= 0) return 'paths out of order';
      // In walk order, the descendants of a path follow it immediately, so checking the previous
      // file is enough.
      if (path === rootPath || (last !== null && isBelow(path, last))) {
        return 'file below another file';
      }
      this.#enterAbove(path, last ?? rootPath);
      this.#nameAt = path.lastIndexOf('/') + 1;
    }
    this.#top().count++;
    this.#last = encodedPath;
    return null;
  }

  /** Adds the file whose path was last passed to `next`. See `PackedFilesBuilder.add`. */
  add(path: PathBytes, file: FileRecord, bodyAt: number, end: number, isShared: boolean): void {
    this.#files.add(path, file, bodyAt, end, isShared);
  }

  finish(hasAuthors: boolean): Namespace {
    while (this.#open.length > 0) this.#leave();
    const directories = new Directories(this.#shallow.finish(), this.#deep);
    return { files: this.#files.finish(hasAuthors), directories };
  }

  /** Makes the parent of `path` the last open directory. `last` is the previous file. */
  #enterAbove(path: Path, last: Path): void {
    const shared = directoryAt(path, path.lastIndexOf('/', commonPrefixLength(last, path) - 1));
    while (this.#top().path.length > shared.length) this.#leave();
    // Until now, this directory's only child was the subdirectory that contains `last`.
    if (this.#top().path.length < shared.length) this.#enter(shared).count = 1;
    for (const directory of newEntries(shared, path)) {
      this.#top().count++;
      this.#enter(directory);
    }
  }

  #top(): OpenDirectory {
    return must(this.#open.at(-1), 'T3: the root directory must always be open');
  }

  #enter(path: Path): OpenDirectory {
    if (!isDeep(path)) this.#shallow.add(path, 0);
    const directory = { path, count: 0 };
    this.#open.push(directory);
    return directory;
  }

  #leave(): void {
    const { path, count } = this.#top();
    if (isDeep(path)) this.#deep = this.#deep.with(path, count);
    else this.#shallow.replace(path, count);
    this.#open.pop();
  }
}
