import { must } from '../../../base/index.ts';
import { commonPrefixLength, isBelow, type Path, parentPath, rootPath } from '../../paths/index.ts';
import { PathMap } from './path-map.ts';

/** Directories up to this depth always have an entry, so ordinary paths take one hash lookup. */
export const shallowDepthMax = 8;
/** Their paths must also be this short, because each entry holds its own copy of the whole path. */
export const shallowPathBytesMax = 128;

/** Estimated memory of an entry, which includes this much of its path. */
const entryBytes = 160;
const includedPathBytes = 32;

/** Estimates the memory of the entry for a directory whose path has this length. */
export const directoryUsage = (pathBytes: number): number =>
  entryBytes + Math.max(0, pathBytes - includedPathBytes);

/** The number of writes that `buildIndexes` processes per step. */
const indexStepWrites = 32;

/** Returns true if `path` has more than `shallowDepthMax` names, or exceeds `shallowPathBytesMax`. */
export function isDeep(path: Path): boolean {
  if (path.length > shallowPathBytesMax) return true;
  let at = 0;
  for (let depth = 0; depth < shallowDepthMax; depth++) {
    at = path.indexOf('/', at + 1);
    if (at === -1) return false;
  }
  return true;
}

/** Returns the ancestor of `path` that ends at the slash at index `end`. */
export const directoryAt = (path: Path, end: number): Path =>
  end === 0 ? rootPath : (path.slice(0, end) as Path);

/** Returns the directories between `existing` and a new file at `path` that need an entry, from the top. */
export function listNewDirectories(existing: Path, path: Path): Path[] {
  const entries: Path[] = [];
  const parentEnd = path.lastIndexOf('/');
  for (
    let end = path.indexOf('/', existing.length + 1);
    end !== -1;
    end = path.indexOf('/', end + 1)
  ) {
    if (isDeep(path.slice(0, end) as Path)) end = parentEnd;
    entries.push(directoryAt(path, end));
  }
  return entries;
}

/** Returns the end index of the lowest ancestor of `path` that is, or contains, `directory`. */
function endOfSharedDirectory(path: Path, directory: Path | null): number {
  if (directory === null) return 0;
  if (isBelow(path, directory)) return directory.length;
  return path.lastIndexOf('/', commonPrefixLength(path, directory) - 1);
}

/**
 * The number of names in each directory. Immutable, like `PathMap`. T3: every directory but the root
 * has at least one name.
 *
 * A deep directory whose only name is another directory has no entry: it exists if an entry lies
 * below it. A file therefore adds at most `shallowDepthMax + 2` entries, whatever its depth.
 */
export class Directories {
  readonly shallowChildCounts: PathMap<number>;
  readonly deepChildCounts: PathMap<number>;
  /** The sum of `directoryUsage` over the entries. */
  readonly usageBytes: number;

  constructor(shallow: PathMap<number>, deep: PathMap<number>, usageBytes: number) {
    this.shallowChildCounts = shallow;
    this.deepChildCounts = deep;
    this.usageBytes = usageBytes;
  }

  static empty(): Directories {
    const shallow = PathMap.empty<number>().with(rootPath, 0);
    return new Directories(shallow, PathMap.empty(), directoryUsage(rootPath.length));
  }

  /** The number of stored entries. */
  get size(): number {
    return this.shallowChildCounts.size + this.deepChildCounts.size;
  }

  get(path: Path): number | undefined {
    if (!isDeep(path)) return this.shallowChildCounts.get(path);
    return this.deepChildCounts.get(path) ?? (this.#hasEntryBelow(path) ? 1 : undefined);
  }

  has(path: Path): boolean {
    return this.get(path) !== undefined;
  }

  /** The directories that have an entry: the shallow ones in walk order, then the deep ones. */
  *entries(): Generator<[Path, number], void> {
    yield* this.shallowChildCounts.entries();
    yield* this.deepChildCounts.entries();
  }

  /** Returns the lowest existing ancestor of `path`. `path` must not be the root. */
  nearestAncestor(path: Path): Path {
    const parent = must(parentPath(path), 'a path other than the root must have a parent');
    if (this.#storedChildCount(parent) !== undefined) return parent;
    if (isDeep(parent)) {
      // Every deep directory has an entry for itself or for a descendant, so the ancestor can be
      // derived from the entry just before or just after `path`.
      const neighbours = [
        this.deepChildCounts.lastBefore(path),
        this.deepChildCounts.has(path) ? path : this.deepChildCounts.nextAfter(path),
      ];
      const end = Math.max(...neighbours.map((entry) => endOfSharedDirectory(path, entry)));
      if (isDeep(path.slice(0, end) as Path)) return directoryAt(path, end);
    }
    let end = 0;
    for (let next = path.indexOf('/', 1); next !== -1; next = path.indexOf('/', next + 1)) {
      if (!this.shallowChildCounts.has(path.slice(0, next) as Path)) break;
      end = next;
    }
    return directoryAt(path, end);
  }

  /** Returns the directories after a file was created at `path`. */
  withFile(path: Path): Directories {
    const parent = must(parentPath(path), 'the root cannot be a file');
    // Most files join an existing shallow directory, which needs no check of its depth.
    const { shallowChildCounts: shallow, deepChildCounts: deep } = this;
    const count = shallow.get(parent);
    if (count !== undefined) return this.#withMaps(parent, shallow.with(parent, count + 1), deep);
    const nearest = this.nearestAncestor(path);
    let result = this.withChildCount(nearest, (this.get(nearest) ?? 0) + 1);
    for (const directory of listNewDirectories(nearest, path))
      result = result.withChildCount(directory, 1);
    return result;
  }

  /** Returns the directories after the file at `path` was deleted, without those it left empty. */
  withoutFile(path: Path): Directories {
    let result: Directories = this;
    for (
      let at = must(parentPath(path), 'the root cannot be a file');
      ;
      at = result.nearestAncestor(at)
    ) {
      const count = must(result.get(at), 'T3: the ancestors of a file must exist');
      if (count === 2 && isDeep(at) && result.#hasEntryBelow(at)) return result.#without(at);
      if (count > 1 || at === rootPath) return result.withChildCount(at, count - 1);
      result = result.#without(at);
    }
  }

  /** Like `withoutFile` for each path, but updates a directory once for consecutive siblings. */
  withoutFiles(paths: readonly Path[]): Directories {
    let result: Directories = this;
    for (let from = 0, to = 1; from < paths.length; from = to++) {
      const first = paths[from] as Path;
      const parent = must(parentPath(first), 'the root cannot be a file');
      const nameAt = first.lastIndexOf('/') + 1;
      const isSibling = (path: Path): boolean =>
        isBelow(path, parent) && !path.includes('/', nameAt);
      while (to < paths.length && isSibling(paths[to] as Path)) to++;
      if (to - from > 1) {
        const count = must(result.get(parent), 'T3: the ancestors of a file must exist');
        result = result.withChildCount(parent, count - (to - from - 1));
      }
      result = result.withoutFile(first);
    }
    return result;
  }

  /** Sets one entry without updating its ancestors. */
  withChildCount(directory: Path, count: number): Directories {
    return isDeep(directory)
      ? this.#withMaps(
          directory,
          this.shallowChildCounts,
          this.deepChildCounts.with(directory, count),
        )
      : this.#withMaps(
          directory,
          this.shallowChildCounts.with(directory, count),
          this.deepChildCounts,
        );
  }

  /**
   * Returns an equal instance for one historical read, so that the caches it builds are freed with
   * it.
   */
  copyForReader(): Directories {
    return new Directories(
      this.shallowChildCounts,
      this.deepChildCounts.versionAfterWrites(0) ?? this.deepChildCounts,
      this.usageBytes,
    );
  }

  /** Builds the indexes that `get` needs in an old version, and yields after each bounded step. */
  *buildIndexes(): Generator<void, void> {
    yield* this.shallowChildCounts.buildIndexes();
    while (
      this.deepChildCounts.size > 0 &&
      this.deepChildCounts.laterWriteCount > indexStepWrites
    ) {
      this.deepChildCounts.detachFromUndoLog(indexStepWrites);
      yield;
    }
  }

  #storedChildCount(directory: Path): number | undefined {
    return (isDeep(directory) ? this.deepChildCounts : this.shallowChildCounts).get(directory);
  }

  #without(directory: Path): Directories {
    return isDeep(directory)
      ? this.#withMaps(directory, this.shallowChildCounts, this.deepChildCounts.without(directory))
      : this.#withMaps(directory, this.shallowChildCounts.without(directory), this.deepChildCounts);
  }

  /** The maps must differ from the current ones only in the entry of `changed`. */
  #withMaps(changed: Path, shallow: PathMap<number>, deep: PathMap<number>): Directories {
    const addedCount = shallow.size + deep.size - this.size;
    const usageBytes = this.usageBytes + addedCount * directoryUsage(changed.length);
    return new Directories(shallow, deep, usageBytes);
  }

  #hasEntryBelow(path: Path): boolean {
    const next = this.deepChildCounts.size === 0 ? null : this.deepChildCounts.nextAfter(path);
    return next !== null && isBelow(next, path);
  }
}
