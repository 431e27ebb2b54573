import { assert } from '../../base/index.ts';
import { comparePaths, type Path } from '../paths/index.ts';

/** Maximum checkpoints per listing. At this limit, every second checkpoint is dropped. */
const checkpointsMax = 4096;
/** The initial number of items between two checkpoints. */
const firstStride = 32;
/** Maximum number of cached page ends. Each reader that pages through the listing uses one. */
const recentMax = 64;
/**
 * For the cache size limit, this many characters of a listing's key count as one cached position.
 */
const keyCharactersPerPosition = 32;

/**
 * The state of a scan that has examined every path up to and including `after`, and has found
 * `offset` items so far.
 */
export type ScanPosition = { readonly offset: number; readonly after: Path | null };

/** A position, and the number of readers that are expected to continue from it. */
type SharedPosition = { readonly after: Path; readers: number };

const start: ScanPosition = { offset: 0, after: null };

/** The known positions in one listing of one view. */
export class Cursor {
  /** The positions of the offsets 0, stride, 2 * stride, and so on. */
  #checkpoints: (Path | null)[] = [null];
  #stride = firstStride;
  /** The positions where recent pages ended, by offset, oldest first. */
  readonly #recent = new Map<number, SharedPosition>();
  /**
   * Ranges that are known to contain no items, for readers that page by path. Each range starts
   * after its map key and ends at its value, inclusive. Oldest first.
   */
  readonly #gaps = new Map<Path, SharedPosition>();
  /** The number of items, once a scan has reached the end. */
  count: number | null = null;
  readonly home: Map<string, Cursor>;
  readonly key: string;

  constructor(home: Map<string, Cursor>, key: string) {
    this.home = home;
    this.key = key;
  }

  get size(): number {
    const key = Math.floor(this.key.length / keyCharactersPerPosition);
    return key + this.#checkpoints.length + this.#recent.size + 2 * this.#gaps.size;
  }

  /** Returns the furthest known position at or before the item at `offset`. */
  before(offset: number): ScanPosition {
    const exact = this.#recent.get(offset);
    if (exact !== undefined) return { offset, after: exact.after };
    const index = Math.min(Math.floor(offset / this.#stride), this.#checkpoints.length - 1);
    const after = this.#checkpoints[index] ?? null;
    let nearest = after === null ? start : { offset: index * this.#stride, after };
    for (const [at, mark] of this.#recent) {
      if (at <= offset && at > nearest.offset) nearest = { offset: at, after: mark.after };
    }
    return nearest;
  }

  /** Records that `offset` items lie at or before `after`. Called for every item, in order. */
  pass(offset: number, after: Path): void {
    if (offset !== this.#checkpoints.length * this.#stride) return;
    this.#checkpoints.push(after);
    if (this.#checkpoints.length < checkpointsMax) return;
    this.#checkpoints = this.#checkpoints.filter((_, index) => index % 2 === 0);
    this.#stride *= 2;
  }

  /** Records where a page ended, replacing the position where it started. */
  stop(from: ScanPosition, { offset, after }: ScanPosition): void {
    if (after === null) return;
    if (from.offset !== offset) releaseMark(this.#recent, from.offset);
    addMark(this.#recent, offset, after);
  }

  /** Returns the path after which the search for the item that follows `path` may start. */
  skipGap(path: Path): Path {
    return this.#gaps.get(path)?.after ?? path;
  }

  /**
   * Records that there are no items after `last` and up to `end`. `from` is the path where that
   * page started.
   */
  noteGap(from: Path | null, last: Path, end: Path): void {
    if (from !== null && from !== last) releaseMark(this.#gaps, from);
    if (comparePaths(end, last) > 0) addMark(this.#gaps, last, end);
  }
}

/**
 * Keeps the further of two positions, so that readers of one listing do not undo each other's
 * progress.
 */
function addMark<K>(marks: Map<K, SharedPosition>, key: K, position: Path): void {
  const { after, readers } = marks.get(key) ?? { after: position, readers: 0 };
  marks.delete(key);
  marks.set(key, {
    after: comparePaths(after, position) > 0 ? after : position,
    readers: readers + 1,
  });
  if (marks.size > recentMax) marks.delete(marks.keys().next().value as K);
}

function releaseMark<K>(marks: Map<K, SharedPosition>, key: K): void {
  const mark = marks.get(key);
  if (mark !== undefined && --mark.readers === 0) marks.delete(key);
}

/**
 * Caches positions in listings, so that reading a page scans only that page, regardless of the size
 * of the listing and the number of interleaved readers. The cache never retains a view.
 *
 * Above `positionsMax` positions in total, the least recently used listing is evicted, and its
 * readers must rescan it once.
 */
export class CursorCache {
  readonly #positionsMax: number;
  /**
   * Keyed by the view's file map rather than by the view, because a log entry that changes no file
   * creates a new view with the same file map.
   */
  readonly #views = new WeakMap<object, Map<string, Cursor>>();
  /** The accounted size of each cursor, least recently used first. */
  readonly #sizes = new Map<Cursor, number>();
  #size = 0;

  constructor(positionsMax: number) {
    assert(positionsMax > 0, 'positionsMax must be positive');
    this.#positionsMax = positionsMax;
  }

  /** The number of cached positions. */
  get size(): number {
    return this.#size;
  }

  /** Returns the cursor of the listing `key` in `files`. Call `close` after using it. */
  open(files: object, key: string): Cursor {
    let home = this.#views.get(files);
    if (home === undefined) {
      home = new Map();
      this.#views.set(files, home);
    }
    let cursor = home.get(key);
    if (cursor === undefined) {
      cursor = new Cursor(home, key);
      home.set(key, cursor);
    }
    return cursor;
  }

  /**
   * Accounts for the growth of `cursor`, and evicts other cursors if the cache is now too large.
   */
  close(cursor: Cursor): void {
    // Reinsert a cursor that was evicted during the scan, unless it was replaced: it holds the
    // reader's progress.
    if (!cursor.home.has(cursor.key)) cursor.home.set(cursor.key, cursor);
    if (cursor.home.get(cursor.key) !== cursor) return;
    this.#size += cursor.size - (this.#sizes.get(cursor) ?? 0);
    this.#sizes.delete(cursor);
    this.#sizes.set(cursor, cursor.size);
    for (const [oldest, size] of this.#sizes) {
      if (this.#size <= this.#positionsMax || oldest === cursor) return;
      this.#sizes.delete(oldest);
      oldest.home.delete(oldest.key);
      this.#size -= size;
    }
  }
}
