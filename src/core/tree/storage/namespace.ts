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
import {
  Directories,
  directoryAt,
  directoryUsage,
  isDeep,
  listNewDirectories,
} from './directories.ts';
import type { FileRecord } from './file-record.ts';
import { PackedFilesBuilder, type UnpackedFile } from './packed-files.ts';
import { PathMap, PathMapBuilder } from './path-map.ts';

/** The files and directories of a state. */
export type Namespace = {
  readonly files: Pick<PathMap<File>, 'has'>;
  readonly directories: Directories;
};

/** Returns the ancestor of `path` that is a file, or `null`. Only the first missing directory can be one. */
export function findAncestorFile({ files, directories }: Namespace, path: Path): Path | null {
  if (path === rootPath) return null;
  const end = path.indexOf('/', directories.nearestAncestor(path).length + 1);
  if (end === -1) return null;
  const ancestor = path.slice(0, end) as Path;
  return files.has(ancestor) ? ancestor : null;
}

export const isBelowFile = (namespace: Namespace, path: Path): boolean =>
  findAncestorFile(namespace, path) !== null;

/** Returns true if no directory or ancestor file prevents writing a file at `path`. */
export const canHoldFile = (namespace: Namespace, path: Path): boolean =>
  namespace.files.has(path) || !(namespace.directories.has(path) || isBelowFile(namespace, path));

/** A directory whose files are being added. */
type OpenDirectory = { readonly path: Path; childCount: number };

/** Builds the file and directory maps from files in walk order. */
export class NamespaceBuilder {
  readonly #files: PackedFilesBuilder;
  readonly #shallowDirectories = new PathMapBuilder<number>();
  /**
   * Cannot use a `PathMapBuilder`, which needs sorted input: a deep directory may turn out to need
   * an entry only after its descendants were added.
   */
  #deepDirectories = PathMap.empty<number>();
  /** The directories with an entry, from the root to the parent of the last file. */
  readonly #openDirectories: OpenDirectory[] = [];
  /** The last file's path, and the offset of its final name. */
  #lastPath: PathBytes | null = null;
  #lastNameOffset = 0;
  #directoryBytes = 0;

  constructor(hasAuthors: boolean) {
    this.#files = new PackedFilesBuilder(hasAuthors);
    this.#enterDirectory(rootPath);
  }

  /** The `usageBytes` of the directories so far. */
  get directoryBytes(): number {
    return this.#directoryBytes;
  }

  /**
   * Validates and records the path of the next file. @returns the reason if the path is invalid,
   * otherwise `null`.
   */
  acceptNextPath(encodedPath: PathBytes): string | null {
    if (
      this.#lastPath === null ||
      !isLaterSibling(this.#lastPath, this.#lastNameOffset, encodedPath)
    ) {
      const path = parsePath(
        decodeAsciiRange(encodedPath.bytes, encodedPath.offset, encodedPath.length),
      );
      if (path === null) return 'malformed path';
      const last = this.#lastPath && decodePathBytes(this.#lastPath);
      if (last !== null && comparePaths(last, path) >= 0) return 'paths out of order';
      // In walk order, the descendants of a path follow it immediately, so checking the previous
      // file is enough.
      if (path === rootPath || (last !== null && isBelow(path, last))) {
        return 'file below another file';
      }
      this.#enterParentDirectories(path, last ?? rootPath);
      this.#lastNameOffset = path.lastIndexOf('/') + 1;
    }
    this.#innermostDirectory().childCount++;
    this.#lastPath = encodedPath;
    return null;
  }

  /** Adds the native file whose path was last passed to `acceptNextPath`. See `PackedFilesBuilder.add`. */
  add(path: PathBytes, file: FileRecord, end: number, unpacked: UnpackedFile | null): void {
    this.#files.add(path, file, end, unpacked);
  }

  finish(): { files: PathMap<File>; directories: Directories } {
    while (this.#openDirectories.length > 0) this.#leaveDirectory();
    const directories = new Directories(
      this.#shallowDirectories.finish(),
      this.#deepDirectories,
      this.#directoryBytes,
    );
    return { files: this.#files.finish(), directories };
  }

  /** Makes the parent of `path` the last open directory. `last` is the previous file. */
  #enterParentDirectories(path: Path, last: Path): void {
    const shared = directoryAt(path, path.lastIndexOf('/', commonPrefixLength(last, path) - 1));
    while (this.#innermostDirectory().path.length > shared.length) this.#leaveDirectory();
    // Until now, this directory's only child was the subdirectory that contains `last`.
    if (this.#innermostDirectory().path.length < shared.length)
      this.#enterDirectory(shared).childCount = 1;
    for (const directory of listNewDirectories(shared, path)) {
      this.#innermostDirectory().childCount++;
      this.#enterDirectory(directory);
    }
  }

  #innermostDirectory(): OpenDirectory {
    return must(this.#openDirectories.at(-1), 'T3: the root directory must always be open');
  }

  #enterDirectory(path: Path): OpenDirectory {
    if (!isDeep(path)) this.#shallowDirectories.add(path, 0);
    this.#directoryBytes += directoryUsage(path.length);
    const directory = { path, childCount: 0 };
    this.#openDirectories.push(directory);
    return directory;
  }

  #leaveDirectory(): void {
    const { path, childCount } = this.#innermostDirectory();
    if (isDeep(path)) this.#deepDirectories = this.#deepDirectories.with(path, childCount);
    else this.#shallowDirectories.replace(path, childCount);
    this.#openDirectories.pop();
  }
}
