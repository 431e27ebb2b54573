import { comparePaths, type Path } from '../paths/index.ts';
import { ShardedMap } from './sharded-map.ts';
import { SortedPaths } from './sorted-paths.ts';
import { Undo, type Weigh } from './undo.ts';

/** Who walks through a map gets its entries in batches: the first is small, since most look at a few only. */
const firstBatch = 2;
const batchMax = 256;

/** Writes that a scan of an old map takes in as one step. */
const detachStepWrites = 32;
/** Estimated memory of one entry of `Differences`, without its path and its value's own bytes. */
const differenceBytes = 64;
/** The same for the object of a value that only an old map references. */
const oldValueBytes = 160;

const weightless = (): number => 0;

/** Values that were there from the start, each with a number, in a form that takes less room and can only become less. */
export type Packed<V> = {
  /** How many are left. */
  readonly size: number;
  /** The number of the value at `path`; -1: there is none. */
  readonly find: (path: Path) => number;
  readonly value: (nth: number) => V;
  /** The value, which is here no longer. */
  readonly take: (nth: number) => V;
  /** So many around it were taken that the others should be, too. */
  readonly isWorn: (nth: number) => boolean;
  /** Takes them. */
  readonly unpack: (nth: number) => Iterable<[Path, V]>;
};

/** What all maps of one line share: the paths and values of the newest, and how to come back to older ones. */
class Newest<V> {
  /** All that are not in `packed`. */
  readonly values: ShardedMap<V>;
  readonly order: SortedPaths<V>;
  readonly packed: Packed<V> | null;
  readonly weigh: Weigh<V>;
  /** The last piece of the log. */
  undo = new Undo<V>();
  /** How many there were. */
  writes = 0;

  constructor(
    values: ShardedMap<V>,
    order: SortedPaths<V>,
    packed: Packed<V> | null,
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

  /** `undefined`: nothing, from now on. */
  put(path: Path, value: V | undefined): void {
    const { values, order } = this;
    const old = values.get(path) ?? this.#taken(path);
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

  #taken(path: Path): V | undefined {
    const { values, order, packed } = this;
    const nth = packed?.find(path) ?? -1;
    if (packed === null || nth < 0) return undefined;
    const value = packed.take(nth);
    if (packed.isWorn(nth)) {
      order.open(path);
      for (const [each, its] of packed.unpack(nth)) values.set(each, its);
    }
    return value;
  }
}

/** How an old map differs from the newest. */
class Differences<V> {
  /** What the old one has; `undefined`: nothing. */
  readonly values = new ShardedMap<V | undefined>();
  /** Paths that the old one has and the newest lacked; some may have come back. */
  readonly lost = new SortedPaths<never>();
  /** The number of writes that were noted. */
  writes = 0;
  bytes = 0;

  /** The next write on the way to the newest. What stood there before the first is what counts. */
  note(path: Path, was: V | undefined, newest: Newest<V>): void {
    this.writes++;
    if (!this.values.has(path)) {
      this.values.set(path, was);
      this.bytes += differenceBytes + path.length;
      if (was !== undefined) this.bytes += oldValueBytes + newest.weigh(was);
    }
    if (newest.values.has(path) || this.values.get(path) === undefined) return;
    this.lost.add(path);
  }
}

/**
 * Values by path, in walk order. Immutable: writing answers with another map.
 *
 * The newest map of a line is a hash table that is written in place, and a log of what stood there before. An
 * old one is a place in that log: it has what the newest has where nothing was written since. So a write copies
 * nothing, an old map is small, and nobody has to say when it is not needed any more: with it goes what only it
 * could reach of the log. (As in "Shallow binding makes functional arrays fast", Baker 1991.)
 */
export class PathMap<V> {
  readonly size: number;
  readonly #newest: Newest<V>;
  /** How many writes there had been when this map was the newest. */
  #writes: number;
  /** Where the writes stand that were made after this map: from this place on. */
  #undo: Undo<V>;
  #at: number;
  /** What was written between this map and that place; for who walked through it. */
  #differences: Differences<V> | null = null;

  private constructor(newest: Newest<V>, size: number, writes: number, undo: Undo<V>, at: number) {
    this.size = size;
    this.#newest = newest;
    this.#writes = writes;
    this.#undo = undo;
    this.#at = at;
  }

  static empty<V>(weigh?: Weigh<V>): PathMap<V> {
    return PathMap.of(new ShardedMap<V>(), new SortedPaths<V>(), null, weigh);
  }

  /** The map of `values` and `packed`, whose paths are those of `order`; all are this map's from now on. */
  static of<V>(
    values: ShardedMap<V>,
    order: SortedPaths<V>,
    packed: Packed<V> | null = null,
    weigh: Weigh<V> = weightless,
  ): PathMap<V> {
    return PathMap.#now(new Newest(values, order, packed, weigh));
  }

  static #now<V>(newest: Newest<V>): PathMap<V> {
    const { size, writes, undo } = newest;
    return new PathMap(newest, size, writes, undo, undo.paths.length);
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
    return this.#newest.get(path);
  }

  has(path: Path): boolean {
    return this.get(path) !== undefined;
  }

  /** The map in which `path` has `value`. */
  with(path: Path, value: V & NonNullable<unknown>): PathMap<V> {
    return this.#written(path, value);
  }

  /** The map without `path`. */
  without(path: Path): PathMap<V> {
    return this.has(path) ? this.#written(path, undefined) : this;
  }

  /** Whether `before` became this map by so many writes, and can say so with `later`. */
  isLater(before: PathMap<V>, writes: number): boolean {
    const isOfLine = this.#newest === before.#newest && before.#differences === null;
    // Within one piece of the log, so that `before` retains little that this map does not.
    return isOfLine && this.#undo === before.#undo && this.#writes === before.#writes + writes;
  }

  /**
   * What this map became by so many writes, each over a value that was there; or `null` when that cannot be told
   * any more, since somebody walked through this one after it was written over.
   */
  later(writes: number): PathMap<V> | null {
    if (this.#differences !== null) return null;
    let [undo, at] = [this.#undo, this.#at + writes];
    for (; undo.next !== null && at >= undo.paths.length; undo = undo.next) at -= undo.paths.length;
    return new PathMap(this.#newest, this.size, this.#writes + writes, undo, at);
  }

  /** The first path after `place`, which need not be in the map. */
  nextAfter(place: Path): Path | null {
    for (const path of this.scan(place, true)) if (path !== null && this.has(path)) return path;
    return null;
  }

  /** The last path before `place`, which need not be in the map. */
  lastBefore(place: Path): Path | null {
    const lost = this.#isNewest() ? null : this.#gathered().lost.before(place);
    const { order } = this.#newest;
    for (let path = order.before(place); path !== null; path = order.before(path)) {
      if (lost !== null && comparePaths(path, lost) <= 0) break;
      if (this.has(path)) return path;
    }
    return lost;
  }

  /** All that stands at `from` or later, in walk order. Others may write before the reader goes on. */
  *entries(from: Path = '/' as Path): Generator<[Path, V], void> {
    let [place, isAfter] = [from, false];
    for (let count = firstBatch; ; count = Math.min(4 * count, batchMax)) {
      const values: (V | undefined)[] = [];
      const paths = this.#batch(place, isAfter, count, values);
      for (let i = 0; i < paths.length; i++) {
        const value = values[i];
        if (value !== undefined) yield [paths[i] as Path, value];
      }
      if (paths.length < count) return;
      [place, isAfter] = [paths[count - 1] as Path, true];
    }
  }

  /**
   * Yields the paths from `place` on, or after it, with bounded work between two steps. Paths that were
   * created later may be among them, so the caller has to `get` those it wants. `null`: work that did not
   * move the position.
   */
  *scan(place: Path, isAfter: boolean): Generator<Path | null, void> {
    let [from, excludes] = [place, isAfter];
    for (let count = firstBatch; ; count = Math.min(4 * count, batchMax)) {
      while (this.lag > detachStepWrites) {
        this.detach(detachStepWrites);
        yield null;
      }
      const paths = this.#batch(from, excludes, count, null);
      for (let i = 0; i < paths.length; i++) yield paths[i] as Path;
      if (paths.length < count) return;
      [from, excludes] = [paths[count - 1] as Path, true];
    }
  }

  /** Builds the indexes that `get` needs in an old map, and yields after each. */
  *index(): Generator<void, void> {
    for (let piece = this.#undo.next; piece !== null && piece.next !== null; piece = piece.next) {
      if (piece.buildIndex()) yield;
    }
  }

  /** The number of later writes that this map retains through the log. */
  get lag(): number {
    return this.#newest.writes - this.#writes - (this.#differences?.writes ?? 0);
  }

  /** Estimated memory of what `detach` has copied. */
  get retainedBytes(): number {
    return this.#differences?.bytes ?? 0;
  }

  /** Copies this map's own values out of the next `writesMax` writes of the log, and releases those. */
  detach(writesMax: number): void {
    if (this.lag > 0) this.#gathered(writesMax);
  }

  #written(path: Path, value: V | undefined): PathMap<V> {
    const newest = this.#newest;
    if (!this.#isNewest()) this.#restore();
    newest.put(path, value);
    return PathMap.#now(newest);
  }

  #isNewest(): boolean {
    const { next, paths } = this.#undo;
    return next === null && this.#at === paths.length && this.#differences === null;
  }

  /**
   * The newest map gets what this old one has, by writes like any others. Meant for what was begun and refused a
   * moment ago.
   */
  #restore(): void {
    const differences = this.#gathered();
    for (const [path, value] of differences.values) {
      if (this.#newest.values.get(path) !== value) this.#newest.put(path, value);
    }
    // It is the newest again, and need not be brought back once more from where it was.
    const { undo, writes } = this.#newest;
    this.#undo = undo;
    this.#at = undo.paths.length;
    this.#writes = writes;
    this.#differences = null;
  }

  /** Up to `count` paths from `place` on, or after it. Appends their values to `values`: none for one created later. */
  #batch(place: Path, after: boolean, count: number, values: (V | undefined)[] | null): Path[] {
    const { order } = this.#newest;
    const differences = this.#isNewest() ? null : this.#gathered();
    const theirs = order.from(place, after);
    const lost = differences?.lost.from(place, after) ?? null;
    const batch: Path[] = [];
    while (batch.length < count) {
      const path = lesser(theirs.path, lost?.path ?? null);
      if (path === null) break;
      // What is still packed was never written.
      values?.push(
        (theirs.path === path ? theirs.value : undefined) ??
          (differences?.values.has(path) ? differences.values.get(path) : this.#newest.get(path)),
      );
      batch.push(path);
      if (theirs.path === path) theirs.next();
      if (lost?.path === path) lost.next();
    }
    return batch;
  }

  /** All in which this old map differs from the newest, whichever that is by now. */
  #gathered(writesMax = Number.POSITIVE_INFINITY): Differences<V> {
    this.#differences ??= new Differences<V>();
    const differences = this.#differences;
    for (let left = writesMax; ; ) {
      const { paths, was, next } = this.#undo;
      for (; this.#at < paths.length; this.#at++) {
        if (left-- === 0) return differences;
        differences.note(paths[this.#at] as Path, was[this.#at], this.#newest);
      }
      if (next === null) return differences;
      this.#undo = next;
      this.#at = 0;
    }
  }
}

/** The one that comes first in walk order. */
function lesser(a: Path | null, b: Path | null): Path | null {
  if (a === null || b === null) return a ?? b;
  return comparePaths(a, b) <= 0 ? a : b;
}
