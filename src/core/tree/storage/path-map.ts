import { assert } from '../../../base/index.ts';
import { comparePaths, isIndexed, type Path } from '../../paths/index.ts';
import { ShardedMap } from './sharded-map.ts';
import { chunkPathsMax, SortedPaths } from './sorted-paths.ts';
import { type RetainedBytesEstimator, UndoChunk } from './undo.ts';

/**
 * Iteration fetches entries in growing batches. The first is small because most callers read only a
 * few entries.
 */
const firstBatch = 2;
const batchMax = 256;
/** Smaller, because the values after the end of a page are looked up in vain. */
const scannedEntriesMax = 64;

/** The number of writes that a scan of an old map processes per step. */
const detachStepWrites = 32;
/** Estimated memory of one entry of `VersionDifferences`, without its path and its value's own bytes. */
const differenceBytes = 64;
/** Estimated memory of a value object that only an old map references. */
const oldValueBytes = 160;

const weightless = (): number => 0;

export type EntryBatch<V> = { readonly paths: Path[]; readonly values: (V | undefined)[] };

/**
 * Compact, indexed storage for the initial values of a map. Values can be removed but not added.
 */
export type PackedValues<V> = {
  /** The number of remaining values. */
  readonly size: number;
  /** Returns the index of the value at `path`, or -1. */
  readonly find: (path: Path) => number;
  readonly value: (nth: number) => V;
  /** Removes and returns a value. */
  readonly take: (nth: number) => V;
  /** Returns true if so many neighbouring values were removed that the rest should be unpacked. */
  readonly shouldUnpackBlockOf: (nth: number) => boolean;
  /** Removes and returns the remaining neighbours. */
  readonly takeBlockContaining: (nth: number) => Iterable<[Path, V]>;
};

/**
 * The storage shared by all versions of a map: the latest paths and values, and the undo log for
 * older versions.
 */
class LatestVersion<V> {
  /** The values that are not in `packed`. */
  readonly unpackedValues: ShardedMap<V>;
  readonly sortedPaths: SortedPaths<V>;
  /** Those of `sortedPaths` for which `isIndexed` is true. */
  readonly indexedPaths = new SortedPaths<never>();
  readonly packed: PackedValues<V> | null;
  readonly estimateRetainedBytes: RetainedBytesEstimator<V>;
  /** The last chunk of the undo log. */
  lastUndoChunk = new UndoChunk<V>();
  /** The total number of writes. */
  writeCount = 0;
  /** How often an old version has advanced along the undo log. */
  advanceCount = 0;

  constructor(
    values: ShardedMap<V>,
    sortedPaths: SortedPaths<V>,
    packed: PackedValues<V> | null,
    estimateRetainedBytes: RetainedBytesEstimator<V>,
  ) {
    this.estimateRetainedBytes = estimateRetainedBytes;
    this.unpackedValues = values;
    this.sortedPaths = sortedPaths;
    this.packed = packed;
  }

  get size(): number {
    return this.unpackedValues.size + (this.packed?.size ?? 0);
  }

  get(path: Path): V | undefined {
    const value = this.unpackedValues.get(path);
    if (value !== undefined || this.packed === null) return value;
    const nth = this.packed.find(path);
    return nth < 0 ? undefined : this.packed.value(nth);
  }

  /** Sets a value, or deletes it if `value` is `undefined`. */
  setOrDelete(path: Path, value: V | undefined): void {
    const { unpackedValues: values, sortedPaths } = this;
    const old = values.get(path) ?? this.#takePacked(path);
    if (value !== undefined) {
      values.set(path, value);
      if (old === undefined) {
        sortedPaths.add(path);
        if (isIndexed(path)) this.indexedPaths.add(path);
      }
    } else if (old !== undefined) {
      values.delete(path);
      sortedPaths.delete(path);
      if (isIndexed(path)) this.indexedPaths.deleteIfPresent(path);
    }
    const bytes = this.estimateRetainedBytes(old);
    this.lastUndoChunk = this.lastUndoChunk.recordWrite(path, old, bytes, value === undefined);
    this.writeCount++;
  }

  #takePacked(path: Path): V | undefined {
    const { unpackedValues: values, sortedPaths, packed } = this;
    const nth = packed?.find(path) ?? -1;
    if (packed === null || nth < 0) return undefined;
    const value = packed.take(nth);
    if (packed.shouldUnpackBlockOf(nth)) {
      sortedPaths.unpackChunkFor(path);
      for (const [each, unpacked] of packed.takeBlockContaining(nth)) values.set(each, unpacked);
    }
    return value;
  }
}

/** The differences between an old version and the latest. */
class VersionDifferences<V> {
  /** The old version's values. `undefined` means that the path did not exist. */
  readonly oldValues = new ShardedMap<V | undefined>();
  /** Paths that exist in the old version and were deleted later. Some may have been recreated. */
  readonly deletedPaths = new SortedPaths<never>();
  /** The number of writes recorded. */
  writeCount = 0;
  /** This version's part of `LatestVersion.advanceCount`. */
  advanceCount = 0;
  bytes = 0;

  /**
   * Records the next write from the undo log. Only the first write to a path holds the old
   * version's value. A path that was created and deleted since leaves no trace.
   */
  recordWrite(path: Path, was: V | undefined, isDeletion: boolean, latest: LatestVersion<V>): void {
    this.writeCount++;
    if (!this.oldValues.has(path)) {
      this.oldValues.set(path, was);
      this.bytes += differenceBytes + path.length;
      if (was !== undefined) this.bytes += oldValueBytes + latest.estimateRetainedBytes(was);
    }
    if (!isDeletion) return;
    if (this.oldValues.get(path) === undefined) {
      this.oldValues.delete(path);
      this.bytes -= differenceBytes + path.length;
    } else if (!latest.unpackedValues.has(path)) this.deletedPaths.add(path);
  }
}

/**
 * A persistent map from paths to values, in walk order. Each write returns a new version.
 *
 * The latest version is a hash table that is updated in place, plus an undo log of the replaced
 * values. An old version is a position in that log, and falls back to the table for paths that were
 * not written since. Writes therefore copy nothing and old versions are small. They need no
 * explicit release, because the garbage collector frees the part of the log that only they could
 * reach. See "Shallow binding makes functional arrays fast" (Baker, 1991).
 */
export class PathMap<V> {
  readonly size: number;
  /** The revision at which a node first handed this version out, or -1. See `ForgottenViews`. */
  trackedAtRevision = -1;
  readonly #latest: LatestVersion<V>;
  /** The total number of writes when this version was the latest. */
  #writeCountAtVersion: number;
  /** The undo log position of the first write after this version. */
  #undoChunk: UndoChunk<V>;
  #undoOffset: number;
  /**
   * The writes between this version and its log position. Built when an old version is iterated.
   */
  #differences: VersionDifferences<V> | null = null;

  private constructor(
    latest: LatestVersion<V>,
    size: number,
    writeCount: number,
    undoChunk: UndoChunk<V>,
    undoOffset: number,
  ) {
    this.size = size;
    this.#latest = latest;
    this.#writeCountAtVersion = writeCount;
    this.#undoChunk = undoChunk;
    this.#undoOffset = undoOffset;
  }

  static empty<V>(weigh?: RetainedBytesEstimator<V>): PathMap<V> {
    return PathMap.of(new ShardedMap<V>(), new SortedPaths<V>(), null, weigh);
  }

  /**
   * Creates a map from `values` and `packed`, whose paths `order` lists. The map takes ownership of
   * all three.
   */
  static of<V>(
    values: ShardedMap<V>,
    order: SortedPaths<V>,
    packed: PackedValues<V> | null = null,
    weigh: RetainedBytesEstimator<V> = weightless,
  ): PathMap<V> {
    return PathMap.#fromLatest(new LatestVersion(values, order, packed, weigh));
  }

  static #fromLatest<V>(latest: LatestVersion<V>): PathMap<V> {
    const { size, writeCount, lastUndoChunk } = latest;
    return new PathMap(latest, size, writeCount, lastUndoChunk, lastUndoChunk.paths.length);
  }

  get(path: Path): V | undefined {
    if (this.#differences?.oldValues.has(path)) return this.#differences.oldValues.get(path);
    let { paths, previousValues, next } = this.#undoChunk;
    for (let i = this.#undoOffset; i < paths.length; i++)
      if (paths[i] === path) return previousValues[i];
    for (; next !== null && next.next !== null; next = next.next) {
      if (next.originalValues.has(path)) return next.originalValues.get(path);
    }
    if (next !== null) {
      ({ paths, previousValues } = next);
      for (let i = 0; i < paths.length; i++) if (paths[i] === path) return previousValues[i];
    }
    return this.#latest.get(path);
  }

  has(path: Path): boolean {
    return this.get(path) !== undefined;
  }

  /** Returns a version in which `path` has `value`. */
  with(path: Path, value: V & NonNullable<unknown>): PathMap<V> {
    return this.#write(path, value);
  }

  /** Returns a version without `path`. */
  without(path: Path): PathMap<V> {
    return this.has(path) ? this.#write(path, undefined) : this;
  }

  /** Returns a version without `paths`, which must all be in the map. Walk order is fastest. */
  withoutAll(paths: readonly Path[]): PathMap<V> {
    if (!this.#isLatest()) this.#restoreAsLatest();
    // Go backwards, because removing the last path of a chunk moves no others.
    for (let i = paths.length - 1; i >= 0; i--)
      this.#latest.setOrDelete(paths[i] as Path, undefined);
    return PathMap.#fromLatest(this.#latest);
  }

  /**
   * Returns true if this version is `writes` writes after `before`, and `before.versionAfterWrites`
   * can recreate it.
   */
  isDerivableFrom(before: PathMap<V>, writes: number): boolean {
    const sharesStorage = this.#latest === before.#latest && before.#differences === null;
    // Require the same log chunk, so that `before` retains little more than this version does.
    return (
      sharesStorage &&
      this.#undoChunk === before.#undoChunk &&
      this.#writeCountAtVersion === before.#writeCountAtVersion + writes
    );
  }

  /**
   * Returns the version after `writes` more writes, all of which must be overwrites. Returns `null`
   * if this version has lost its log position because it was iterated after a later write.
   */
  versionAfterWrites(writes: number): PathMap<V> | null {
    if (this.#differences !== null) return null;
    let [undo, at] = [this.#undoChunk, this.#undoOffset + writes];
    for (; undo.next !== null && at >= undo.paths.length; undo = undo.next) at -= undo.paths.length;
    return new PathMap(this.#latest, this.size, this.#writeCountAtVersion + writes, undo, at);
  }

  /** Returns the first path after `position`, which need not be in the map. */
  nextAfter(position: Path): Path | null {
    for (const path of this.scan(position, true)) if (path !== null && this.has(path)) return path;
    return null;
  }

  /** Returns the last path before `position`, which need not be in the map. */
  lastBefore(position: Path): Path | null {
    const lost = this.#isLatest()
      ? null
      : this.#collectDifferences().deletedPaths.lastBefore(position);
    const { sortedPaths } = this.#latest;
    for (
      let path = sortedPaths.lastBefore(position);
      path !== null;
      path = sortedPaths.lastBefore(path)
    ) {
      if (lost !== null && comparePaths(path, lost) <= 0) break;
      if (this.has(path)) return path;
    }
    return lost;
  }

  /** Yields the entries at or after `from`, in walk order. Writes during the iteration are safe. */
  *entries(from: Path = '/' as Path): Generator<[Path, V], void> {
    let [position, isAfter] = [from, false];
    for (let count = firstBatch; ; count = Math.min(4 * count, batchMax)) {
      const values: (V | undefined)[] = [];
      const paths = this.#readBatch(position, isAfter, count, values);
      for (let i = 0; i < paths.length; i++) {
        const value = values[i];
        if (value !== undefined) yield [paths[i] as Path, value];
      }
      if (paths.length < count) return;
      [position, isAfter] = [paths[count - 1] as Path, true];
    }
  }

  /**
   * Yields the paths from `position` on (or after it, with `isAfter`), with bounded work per step.
   * It may include paths that were created in later versions, so the caller must check each with
   * `get`. Yields `null` for work that did not advance the position.
   */
  *scan(position: Path, isAfter: boolean): Generator<Path | null, void> {
    let [from, excludes] = [position, isAfter];
    for (let count = firstBatch; ; count = Math.min(4 * count, batchMax)) {
      yield* this.#detachFromUndoLogInSteps();
      const paths = this.#readBatch(from, excludes, count, null);
      for (let i = 0; i < paths.length; i++) yield paths[i] as Path;
      if (paths.length < count) return;
      [from, excludes] = [paths[count - 1] as Path, true];
    }
  }

  /**
   * Like `scan`, but yields batches of paths with their values, which are `undefined` for paths
   * that were created later. This is faster than a `get` per path, above all for packed values.
   * Those share the memory of their neighbours, so the caller must not retain them for long.
   */
  *scanEntries(position: Path, isAfter: boolean): Generator<EntryBatch<V> | null, void> {
    let [from, excludes] = [position, isAfter];
    for (let count = firstBatch; ; count = Math.min(4 * count, scannedEntriesMax)) {
      yield* this.#detachFromUndoLogInSteps();
      const values: (V | undefined)[] = [];
      const paths = this.#readBatch(from, excludes, count, values);
      if (paths.length > 0) yield { paths, values };
      if (paths.length < count) return;
      [from, excludes] = [paths[count - 1] as Path, true];
    }
  }

  /**
   * Like `scan`, but omits the paths for which `isIndexed` is false, except those that later versions have
   * deleted.
   */
  *scanIndexed(position: Path, isAfter: boolean): Generator<Path | null, void> {
    for (let from: Path | null = null; ;) {
      yield* this.#detachFromUndoLogInSteps();
      const [start, excludes] = [from ?? position, from !== null || isAfter];
      const lost = this.#isLatest() ? null : this.#collectDifferences().deletedPaths;
      from = minPath(
        this.#latest.indexedPaths.cursorAt(start, excludes).path,
        lost?.cursorAt(start, excludes).path ?? null,
      );
      if (from === null) return;
      yield from;
    }
  }

  /** Indexes a path that the map was created with. Later writes maintain the index themselves. */
  indexInitialPath(path: Path): void {
    this.#latest.indexedPaths.add(path);
  }

  /** Processes the later writes in steps, so that the next batch has few of them left to process. */
  *#detachFromUndoLogInSteps(): Generator<null, void> {
    while (this.laterWriteCount > detachStepWrites) {
      this.detachFromUndoLog(detachStepWrites);
      yield null;
    }
  }

  /** Builds the indexes that `get` needs in an old map, and yields after each. */
  *buildIndexes(): Generator<void, void> {
    for (
      let chunk = this.#undoChunk.next;
      chunk !== null && chunk.next !== null;
      chunk = chunk.next
    ) {
      if (chunk.buildIndex()) yield;
    }
  }

  /** The number of later writes that this version keeps in memory through the undo log. */
  get laterWriteCount(): number {
    return (
      this.#latest.writeCount - this.#writeCountAtVersion - (this.#differences?.writeCount ?? 0)
    );
  }

  /** Returns the number of writes between an `earlier` version of this map and this one. */
  countWritesSince(earlier: PathMap<V>): number {
    return Math.max(0, this.#writeCountAtVersion - earlier.#writeCountAtVersion);
  }

  /** Yields the values of this version that later writes replaced, and `null` for other work. */
  *scanReplacedValues(): Generator<V | null, void> {
    if (this.#isLatest()) return;
    for (let left = this.laterWriteCount; left > 0; left -= detachStepWrites) {
      this.detachFromUndoLog(detachStepWrites);
      yield null;
    }
    for (const [, value] of this.#differences?.oldValues ?? []) yield value ?? null;
  }

  /** Estimated memory of what `detachFromUndoLog` has copied. */
  get retainedBytes(): number {
    return this.#differences?.bytes ?? 0;
  }

  /**
   * Copies the values that this version needs from the next `writesMax` writes of the undo log, so
   * that those writes can be garbage collected.
   */
  detachFromUndoLog(writesMax: number): void {
    if (this.laterWriteCount > 0) this.#collectDifferences(writesMax);
  }

  /**
   * Returns a function that erases all writes from now until it is called, and invalidates the versions
   * that they created. Otherwise every older version would retain those writes, even after they were undone.
   * It leaves them in the log if another version may have read that part.
   */
  prepareRollback(): () => void {
    if (!this.#isLatest()) this.#restoreAsLatest();
    const latest = this.#latest;
    const { advanceCount, lastUndoChunk: chunk, writeCount } = latest;
    const { replacedValueBytes } = chunk;
    const offset = this.#undoOffset;
    return () => {
      if (latest.writeCount === writeCount) return;
      if (latest.advanceCount - advanceCount !== (this.#differences?.advanceCount ?? 0)) return;
      this.#restoreAsLatest();
      chunk.truncate(offset, replacedValueBytes);
      latest.lastUndoChunk = this.#undoChunk = chunk;
      latest.writeCount = this.#writeCountAtVersion = writeCount;
      this.#undoOffset = offset;
    };
  }

  #write(path: Path, value: V | undefined): PathMap<V> {
    const latest = this.#latest;
    if (!this.#isLatest()) this.#restoreAsLatest();
    latest.setOrDelete(path, value);
    return PathMap.#fromLatest(latest);
  }

  #isLatest(): boolean {
    const { next, paths } = this.#undoChunk;
    return next === null && this.#undoOffset === paths.length && this.#differences === null;
  }

  /**
   * Makes this old version the latest again by writing its values back as ordinary writes. Intended
   * for rolling back a command that was just rejected.
   */
  #restoreAsLatest(): void {
    const differences = this.#collectDifferences();
    for (const [path, value] of differences.oldValues) {
      if (this.#latest.unpackedValues.get(path) !== value) this.#latest.setOrDelete(path, value);
    }
    // Mark this version as the latest, so that it is not restored a second time.
    const { lastUndoChunk, writeCount } = this.#latest;
    this.#undoChunk = lastUndoChunk;
    this.#undoOffset = lastUndoChunk.paths.length;
    this.#writeCountAtVersion = writeCount;
    this.#differences = null;
  }

  /**
   * Returns up to `count` paths from `position` on, or after it. Appends their values to `values`,
   * with `undefined` for paths that were created later.
   */
  #readBatch(
    position: Path,
    after: boolean,
    count: number,
    values: (V | undefined)[] | null,
  ): Path[] {
    const { sortedPaths } = this.#latest;
    const differences = this.#isLatest() ? null : this.#collectDifferences();
    const latestPaths = sortedPaths.cursorAt(position, after);
    const lost = differences?.deletedPaths.cursorAt(position, after) ?? null;
    const batch: Path[] = [];
    while (batch.length < count) {
      const path = minPath(latestPaths.path, lost?.path ?? null);
      if (path === null) break;
      // A value that is still packed was never overwritten, so it is valid in every version.
      values?.push(latestPaths.path === path ? latestPaths.packedValue : undefined);
      batch.push(path);
      if (latestPaths.path === path) latestPaths.next();
      if (lost?.path === path) lost.next();
    }
    if (values === null) return batch;
    this.#latest.unpackedValues.fillMissing(batch, values);
    for (let i = 0; i < batch.length; i++) {
      const path = batch[i] as Path;
      if (differences?.oldValues.has(path)) values[i] = differences.oldValues.get(path);
      else values[i] ??= this.#latest.get(path);
    }
    return batch;
  }

  /**
   * Returns the differences to the current latest version, after processing up to `writesMax` more
   * writes.
   */
  #collectDifferences(writesMax = Number.POSITIVE_INFINITY): VersionDifferences<V> {
    this.#differences ??= new VersionDifferences<V>();
    const differences = this.#differences;
    differences.advanceCount++;
    this.#latest.advanceCount++;
    for (let left = writesMax; ;) {
      const { deletionFlags, paths, previousValues, next } = this.#undoChunk;
      for (; this.#undoOffset < paths.length; this.#undoOffset++) {
        if (left-- === 0) return differences;
        differences.recordWrite(
          paths[this.#undoOffset] as Path,
          previousValues[this.#undoOffset],
          deletionFlags?.[this.#undoOffset] === true,
          this.#latest,
        );
      }
      if (next === null) return differences;
      this.#undoChunk = next;
      this.#undoOffset = 0;
    }
  }
}

/** Returns whichever path comes first in walk order. */
function minPath(a: Path | null, b: Path | null): Path | null {
  if (a === null || b === null) return a ?? b;
  return comparePaths(a, b) <= 0 ? a : b;
}

/**
 * Builds a map from paths that arrive in walk order, which avoids searching for insertion points.
 */
export class PathMapBuilder<V> {
  readonly #values = new ShardedMap<V>();
  readonly #chunks: Path[][] = [];
  #chunk: Path[] = [];
  #last: Path | null = null;

  get size(): number {
    return this.#values.size;
  }

  /** The greatest path so far. */
  get last(): Path | null {
    return this.#last;
  }

  add(path: Path, value: V): void {
    assert(
      this.#last === null || comparePaths(this.#last, path) < 0,
      'paths must be added in walk order',
    );
    this.#last = path;
    this.#values.set(path, value);
    if (this.#chunk.length === chunkPathsMax) this.#endChunk();
    this.#chunk.push(path);
  }

  /** Replaces the value of a path that was already added. */
  replace(path: Path, value: V): void {
    assert(this.#values.has(path), 'cannot replace a path that was not added');
    this.#values.set(path, value);
  }

  /** Returns the map. No paths may be added afterwards. */
  finish(weigh?: RetainedBytesEstimator<V>): PathMap<V> {
    if (this.#chunk.length > 0) this.#endChunk();
    return PathMap.of(this.#values, new SortedPaths(this.#chunks), null, weigh);
  }

  #endChunk(): void {
    // Copying drops the spare capacity that `push` leaves in an array.
    this.#chunks.push(this.#chunk.slice());
    this.#chunk = [];
  }
}
