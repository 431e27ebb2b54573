import {
  comparePaths,
  controlDirectory,
  endOfSubtree,
  type Path,
  rootPath,
} from '../../../../core/paths/index.ts';
import type {
  File,
  View,
  VisibleDirectories,
  VisibleFiles,
  VisibleLease,
} from '../../../../core/tree/index.ts';
import { hiddenDirectories, type Scope } from './scope.ts';

/**
 * Filters views by a scope. The same file map always yields the same filtered map, because listing
 * cursors are keyed by it.
 */
export class ScopedViews {
  readonly #scope: Scope;
  readonly #cache = new WeakMap<VisibleFiles, Pick<View, 'files' | 'directories'>>();

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  filter(view: View): View {
    let cached = this.#cache.get(view.files);
    if (cached === undefined) {
      const files = new FilesInScope(view.files, this.#scope);
      cached = { files, directories: new DirectoriesInScope(view, this.#scope) };
      this.#cache.set(view.files, cached);
    }
    const { files, directories } = cached;
    const leases = {
      get: (key: Path) => this.#filterLease(view.leases.get(key)),
      // Like a scan of the files, it also yields keys that `get` hides.
      scan: (from: Path, isAfter: boolean) => view.leases.scan(from, isAfter),
    };
    const etcd = view.etcd && { leasesByTreeId: view.etcd.leasesByTreeId };
    const quotas = {
      // The usage of a directory would reveal files that the client may not read.
      list: () => view.quotas?.list().filter(({ path }) => this.#scope.mayReadAllIn(path)) ?? [],
    };
    const { revision, behaviourVersion, clusterTime, uncountedMs } = view;
    return {
      revision,
      behaviourVersion,
      clusterTime,
      uncountedMs,
      files,
      directories,
      leases,
      etcd,
      quotas,
    };
  }

  /** Returns the lease with only its readable files, or `undefined` if it is not visible. */
  #filterLease(lease: VisibleLease | undefined): VisibleLease | undefined {
    if (lease === undefined || !this.#scope.maySeeLease(lease)) return undefined;
    const files = [...lease.files.entries()].filter(([path]) => this.#scope.mayRead(path));
    return { ...lease, files: { size: files.length, entries: () => files.values() } };
  }
}

/**
 * The readable files of a view. Scans skip unreadable files by glob prefix and by whole
 * directories.
 */
class FilesInScope implements VisibleFiles {
  readonly #files: VisibleFiles;
  readonly #scope: Scope;

  constructor(files: VisibleFiles, scope: Scope) {
    this.#files = files;
    this.#scope = scope;
  }

  get(path: Path): File | undefined {
    return this.#scope.mayRead(path) ? this.#files.get(path) : undefined;
  }

  has(path: Path): boolean {
    return this.get(path) !== undefined;
  }

  buildIndexes(): Generator<void, void> {
    return this.#files.buildIndexes();
  }

  scanIndexed(start: Path, isAfter: boolean): Generator<Path | null, void> {
    return this.#files.scanIndexed(start, isAfter);
  }

  *scan(start: Path, isAfter: boolean, within: string): Generator<Path | null, void> {
    for (const { pathOrPrefix, isExact } of this.#scope.readableRanges) {
      if (!pathOrPrefix.startsWith(within) && !within.startsWith(pathOrPrefix)) continue;
      const order = comparePaths(pathOrPrefix, start);
      if (isExact) {
        if (order > 0 || (order === 0 && !isAfter)) yield pathOrPrefix;
      } else if (order > 0) {
        yield* this.#scanRange(pathOrPrefix, pathOrPrefix, false, within);
      } else if (start.startsWith(pathOrPrefix)) {
        yield* this.#scanRange(pathOrPrefix, start, isAfter, within);
      }
    }
  }

  *#scanRange(head: string, from: Path, isAfter: boolean, within: string): Generator<Path | null> {
    /**
     * The path, with a trailing slash, of a directory that may contain readable files and so cannot
     * be skipped.
     */
    let mixed = '';
    for (let next: Path | null = from; next !== null;) {
      const paths: Iterable<Path | null> = this.#files.scan(next, isAfter || next !== from, within);
      next = null;
      for (const path of paths) {
        if (path !== null && (!path.startsWith(head) || !path.startsWith(within))) return;
        yield path;
        if (path === null || isChildOf(mixed, path)) continue;
        const hidden = this.#scope.findHiddenAncestor(path);
        if (hidden !== null) {
          next = endOfSubtree(hidden);
          break;
        }
        mixed = path.slice(0, path.lastIndexOf('/') + 1);
      }
    }
  }
}

const isChildOf = (prefix: string, path: Path): boolean =>
  path.lastIndexOf('/') + 1 === prefix.length && path.startsWith(prefix);

/** The directories that may contain readable files. */
class DirectoriesInScope implements VisibleDirectories {
  readonly #view: Pick<View, 'files' | 'directories'>;
  readonly #scope: Scope;

  constructor({ files, directories }: View, scope: Scope) {
    this.#view = { files, directories };
    this.#scope = scope;
  }

  buildIndexes(): Generator<void, void> {
    return this.#view.directories.buildIndexes();
  }

  get(path: Path): number | 'unknown' | undefined {
    const count = this.#view.directories.get(path);
    if (count === undefined || count === 'unknown') return count;
    if (!this.#scope.mayReadBelow(path)) return path === rootPath ? 0 : undefined;
    if (!this.#scope.mayReadAllIn(path)) return 'unknown';
    return path === rootPath && this.#isControlDirectoryHidden() ? count - 1 : count;
  }

  /**
   * Returns true if `/ctl` exists and contains only the directories that are hidden from every
   * scope.
   */
  #isControlDirectoryHidden(): boolean {
    const { files, directories } = this.#view;
    const exists = (path: Path): boolean => directories.get(path) !== undefined || files.has(path);
    return directories.get(controlDirectory) === hiddenDirectories.filter(exists).length;
  }
}
