import { assert } from '../../../base/index.ts';
import { comparePaths, type Path } from '../../paths/index.ts';
import { ShardedMap } from './sharded-map.ts';
import { chunkPathsMax, SortedPaths } from './sorted-paths.ts';
import { UndoChunk, type Weigh } from './undo.ts';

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
/** Estimated memory of one entry of `Differences`, without its path and its value's own bytes. */
const differenceBytes = 64;
/** Estimated memory of a value object that only an old map references. */
const oldValueBytes = 160;

const weightless = (): number => 0;

type EntryBatch<V> = { readonly paths: Path[]; readonly values: (V | undefined)[] };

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
  readonly shouldUnpack: (nth: number) => boolean;
  /** Removes and returns the remaining neighbours. */
  readonly unpack: (nth: number) => Iterable<[Path, V]>;
};

/**
 * The storage shared by all versions of a map: the latest paths and values, and the undo log for
 * older versions.
 */
class LatestVersion<V> {
  /** The values that are not in `packed`. */
  readonly values: ShardedMap<V>;
  readonly order: SortedPaths<V>;
  readonly packed: PackedValues<V> | null;
  readonly weigh: Weigh<V>;
  /** The last chunk of the undo log. */
  undo = new UndoChunk<V>();
  /** The total number of writes. */
  writes = 0;

  constructor(
    values: ShardedMap<V>,
    order: SortedPaths<V>,
    packed: PackedValues<V> | null,
    weigh: Weigh<V>,
  ) {
    this.weigh = weigh;
    this.values = values;
    this.order = order;
    this.packed = packed;
  }

  get size(): number {
    return this.values.size + (this.packed?.size ?? 0);
  }

  get(path: Path): V | undefined {
    const value = this.values.get(path);
    if (value !== undefined || this.packed === null) return value;
    const nth = this.packed.find(path);
    return nth < 0 ? undefined : this.packed.value(nth);
  }

  /** Sets a value, or deletes it if `value` is `undefined`. */
  put(path: Path, value: V | undefined): void {
    const { values, order } = this;
    const old = values.get(path) ?? this.#takePacked(path);
    if (value !== undefined) {
      values.set(path, value);
      if (old === undefined) order.add(path);
    } else if (old !== undefined) {
      values.delete(path);
      order.delete(path);
    }
    this.undo = this.undo.note(path, old, this.weigh(old));
    this.writes++;
  }

  #takePacked(path: Path): V | undefined {
    const { values, order, packed } = this;
    const nth = packed?.find(path) ?? -1;
    if (packed === null || nth < 0) return undefined;
    const value = packed.take(nth);
    if (packed.shouldUnpack(nth)) {
      order.open(path);
      for (const [each, unpacked] of packed.unpack(nth)) values.set(each, unpacked);
    }
    return value;
  }
}

/** The differences between an old version and the latest. */
class Differences<V> {
  /** The old version's values. `undefined` means that the path did not exist. */
  readonly values = new ShardedMap<V | undefined>();
  /** Paths that exist in the old version and were deleted later. Some may have been recreated. */
  readonly lost = new SortedPaths<never>();
  /** The number of writes recorded. */
  writes = 0;
  bytes = 0;

  /**
   * Records the next write from the undo log. Only the first write to a path holds the old
   * version's value.
   */
  note(path: Path, was: V | undefined, latest: LatestVersion<V>): void {
    this.writes++;
    if (!this.values.has(path)) {
      this.values.set(path, was);
      this.bytes += differenceBytes + path.length;
      if (was !== undefined) this.bytes += oldValueBytes + latest.weigh(was);
    }
    if (latest.values.has(path) || this.values.get(path) === undefined) return;
    this.lost.add(path);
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
  readonly #latest: LatestVersion<V>;
  /** The total number of writes when this version was the latest. */
  #writes: number;
  /** The undo log position of the first write after this version. */
  #undo: UndoChunk<V>;
  #at: number;
  /**
   * The writes between this version and its log position. Built when an old version is iterated.
   */
  #differences: Differences<V> | null = null;

  private constructor(
    latest: LatestVersion<V>,
    size: number,
    writes: number,
    undo: UndoChunk<V>,
    at: number,
  ) {
    this.size = size;
    this.#latest = latest;
    this.#writes = writes;
    this.#undo = undo;
    this.#at = at;
  }

  static empty<V>(weigh?: Weigh<V>): PathMap<V> {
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
    weigh: Weigh<V> = weightless,
  ): PathMap<V> {
    return PathMap.#current(new LatestVersion(values, order, packed, weigh));
  }

  static #current<V>(latest: LatestVersion<V>): PathMap<V> {
    const { size, writes, undo } = latest;
    return new PathMap(latest, size, writes, undo, undo.paths.length);
  }

  get(path: Path): V | undefined {
    if (this.#differences?.values.has(path)) return this.#differences.values.get(path);
    let { paths, was, next } = this.#undo;
    for (let i = this.#at; i < paths.length; i++) if (paths[i] === path) return was[i];
    for (; next !== null && next.next !== null; next = next.next) {
      if (next.first.has(path)) return next.first.get(path);
    }
    if (next !== null) {
      ({ paths, was } = next);
      for (let i = 0; i < paths.length; i++) if (paths[i] === path) return was[i];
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
    if (!this.#isLatest()) this.#restore();
    // Go backwards, because removing the last path of a chunk moves no others.
    for (let i = paths.length - 1; i >= 0; i--) this.#latest.put(paths[i] as Path, undefined);
    return PathMap.#current(this.#latest);
  }

  /**
   * Returns true if this version is `writes` writes after `before`, and `before.later` can recreate
   * it.
   */
  isLater(before: PathMap<V>, writes: number): boolean {
    const sharesStorage = this.#latest === before.#latest && before.#differences === null;
    // Require the same log chunk, so that `before` retains little more than this version does.
    return sharesStorage && this.#undo === before.#undo && this.#writes === before.#writes + writes;
  }

  /**
   * Returns the version after `writes` more writes, all of which must be overwrites. Returns `null`
   * if this version has lost its log position because it was iterated after a later write.
   */
  later(writes: number): PathMap<V> | null {
    if (this.#differences !== null) return null;
    let [undo, at] = [this.#undo, this.#at + writes];
    for (; undo.next !== null && at >= undo.paths.length; undo = undo.next) at -= undo.paths.length;
    return new PathMap(this.#latest, this.size, this.#writes + writes, undo, at);
  }

  /** Returns the first path after `position`, which need not be in the map. */
  nextAfter(position: Path): Path | null {
    for (const path of this.scan(position, true)) if (path !== null && this.has(path)) return path;
    return null;
  }

  /** Returns the last path before `position`, which need not be in the map. */
  lastBefore(position: Path): Path | null {
    const lost = this.#isLatest() ? null : this.#collectDifferences().lost.before(position);
    const { order } = this.#latest;
    for (let path = order.before(position); path !== null; path = order.before(path)) {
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
      const paths = this.#batch(position, isAfter, count, values);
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
      yield* this.#catchUp();
      const paths = this.#batch(from, excludes, count, null);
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
      yield* this.#catchUp();
      const values: (V | undefined)[] = [];
      const paths = this.#batch(from, excludes, count, values);
      if (paths.length > 0) yield { paths, values };
      if (paths.length < count) return;
      [from, excludes] = [paths[count - 1] as Path, true];
    }
  }

  /** Processes the later writes in steps, so that the next batch has few of them left to process. */
  *#catchUp(): Generator<null, void> {
    while (this.lag > detachStepWrites) {
      this.detach(detachStepWrites);
      yield null;
    }
  }

  /** Builds the indexes that `get` needs in an old map, and yields after each. */
  *index(): Generator<void, void> {
    for (let chunk = this.#undo.next; chunk !== null && chunk.next !== null; chunk = chunk.next) {
      if (chunk.buildIndex()) yield;
    }
  }

  /** The number of later writes that this version keeps in memory through the undo log. */
  get lag(): number {
    return this.#latest.writes - this.#writes - (this.#differences?.writes ?? 0);
  }

  /** Estimated memory of what `detach` has copied. */
  get retainedBytes(): number {
    return this.#differences?.bytes ?? 0;
  }

  /**
   * Copies the values that this version needs from the next `writesMax` writes of the undo log, so
   * that those writes can be garbage collected.
   */
  detach(writesMax: number): void {
    if (this.lag > 0) this.#collectDifferences(writesMax);
  }

  #write(path: Path, value: V | undefined): PathMap<V> {
    const latest = this.#latest;
    if (!this.#isLatest()) this.#restore();
    latest.put(path, value);
    return PathMap.#current(latest);
  }

  #isLatest(): boolean {
    const { next, paths } = this.#undo;
    return next === null && this.#at === paths.length && this.#differences === null;
  }

  /**
   * Makes this old version the latest again by writing its values back as ordinary writes. Intended
   * for rolling back a command that was just rejected.
   */
  #restore(): void {
    const differences = this.#collectDifferences();
    for (const [path, value] of differences.values) {
      if (this.#latest.values.get(path) !== value) this.#latest.put(path, value);
    }
    // Mark this version as the latest, so that it is not restored a second time.
    const { undo, writes } = this.#latest;
    this.#undo = undo;
    this.#at = undo.paths.length;
    this.#writes = writes;
    this.#differences = null;
  }

  /**
   * Returns up to `count` paths from `position` on, or after it. Appends their values to `values`,
   * with `undefined` for paths that were created later.
   */
  #batch(position: Path, after: boolean, count: number, values: (V | undefined)[] | null): Path[] {
    const { order } = this.#latest;
    const differences = this.#isLatest() ? null : this.#collectDifferences();
    const latestPaths = order.from(position, after);
    const lost = differences?.lost.from(position, after) ?? null;
    const batch: Path[] = [];
    while (batch.length < count) {
      const path = minPath(latestPaths.path, lost?.path ?? null);
      if (path === null) break;
      // A value that is still packed was never overwritten, so it is valid in every version.
      values?.push(
        (latestPaths.path === path ? latestPaths.value : undefined) ??
          (differences?.values.has(path) ? differences.values.get(path) : this.#latest.get(path)),
      );
      batch.push(path);
      if (latestPaths.path === path) latestPaths.next();
      if (lost?.path === path) lost.next();
    }
    return batch;
  }

  /**
   * Returns the differences to the current latest version, after processing up to `writesMax` more
   * writes.
   */
  #collectDifferences(writesMax = Number.POSITIVE_INFINITY): Differences<V> {
    this.#differences ??= new Differences<V>();
    const differences = this.#differences;
    for (let left = writesMax; ; ) {
      const { paths, was, next } = this.#undo;
      for (; this.#at < paths.length; this.#at++) {
        if (left-- === 0) return differences;
        differences.note(paths[this.#at] as Path, was[this.#at], this.#latest);
      }
      if (next === null) return differences;
      this.#undo = next;
      this.#at = 0;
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
  finish(weigh?: Weigh<V>): PathMap<V> {
    if (this.#chunk.length > 0) this.#endChunk();
    return PathMap.of(this.#values, new SortedPaths(this.#chunks), null, weigh);
  }

  #endChunk(): void {
    // Copying drops the spare capacity that `push` leaves in an array.
    this.#chunks.push(this.#chunk.slice());
    this.#chunk = [];
  }
}
