import { assert } from '../../base/index.ts';
import { comparePaths, type Path } from '../paths/index.ts';

/** Maximum checkpoints per listing. At this limit, every second checkpoint is dropped. */
const checkpointsMax = 4096;
/** The initial number of items between two checkpoints. */
const firstStride = 32;
/** Maximum number of cached page ends. Each reader that pages through the listing uses one. */
const recentMax = 64;
/** Estimated memory, without the key and the paths. */
const [cursorBytes, checkpointBytes, markBytes] = [1280, 48, 160];

/**
 * The state of a scan that has examined every path up to and including `after`, and has found
 * `offset` items so far.
 */
export type ScanPosition = { readonly itemOffset: number; readonly lastExaminedPath: Path | null };

/** A position, and the number of readers that are expected to continue from it. */
type SharedPosition = { readonly lastExaminedPath: Path; readerCount: number };

const start: ScanPosition = { itemOffset: 0, lastExaminedPath: null };

/** The known positions in one listing of one view. */
export class ListingCursor {
  /** The positions of the offsets 0, stride, 2 * stride, and so on. */
  #checkpoints: (Path | null)[] = [null];
  #checkpointInterval = firstStride;
  #checkpointsBytes = 0;
  #longestMark = 0;
  /** The positions where recent pages ended, by offset, oldest first. */
  readonly #pageEndsByOffset = new Map<number, SharedPosition>();
  /**
   * Ranges that are known to contain no items, for readers that page by path. Each range starts
   * after its map key and ends at its value, inclusive. Oldest first.
   */
  readonly #emptyRanges = new Map<Path, SharedPosition>();
  /** The number of items, once a scan has reached the end. */
  itemCount: number | null = null;
  readonly owningMap: Map<string, ListingCursor>;
  readonly listingKey: string;

  constructor(owningMap: Map<string, ListingCursor>, listingKey: string) {
    this.owningMap = owningMap;
    this.listingKey = listingKey;
  }

  get bytes(): number {
    const markCount = this.#pageEndsByOffset.size + 2 * this.#emptyRanges.size;
    return (
      cursorBytes +
      this.listingKey.length +
      this.#checkpointsBytes +
      markCount * (markBytes + this.#longestMark)
    );
  }

  /** Returns the furthest known position at or before the item at `offset`. */
  nearestPositionBefore(itemOffset: number): ScanPosition {
    const exact = this.#pageEndsByOffset.get(itemOffset);
    if (exact !== undefined) return { itemOffset, lastExaminedPath: exact.lastExaminedPath };
    const index = Math.min(
      Math.floor(itemOffset / this.#checkpointInterval),
      this.#checkpoints.length - 1,
    );
    const after = this.#checkpoints[index] ?? null;
    let nearest =
      after === null
        ? start
        : { itemOffset: index * this.#checkpointInterval, lastExaminedPath: after };
    for (const [at, mark] of this.#pageEndsByOffset) {
      if (at <= itemOffset && at > nearest.itemOffset)
        nearest = { itemOffset: at, lastExaminedPath: mark.lastExaminedPath };
    }
    return nearest;
  }

  /** Records that `offset` items lie at or before `after`. Called for every item, in order. */
  checkpointIfDue(offset: number, after: Path): void {
    if (offset !== this.#checkpoints.length * this.#checkpointInterval) return;
    this.#checkpoints.push(after);
    this.#checkpointsBytes += checkpointBytes + after.length;
    if (this.#checkpoints.length < checkpointsMax) return;
    this.#checkpoints = this.#checkpoints.filter((_, index) => index % 2 === 0);
    this.#checkpointInterval *= 2;
    this.#checkpointsBytes >>= 1;
  }

  /** Records where a page ended, replacing the position where it started. */
  recordPageEnd(from: ScanPosition, { itemOffset, lastExaminedPath }: ScanPosition): void {
    if (lastExaminedPath === null) return;
    if (from.itemOffset !== itemOffset) releaseMark(this.#pageEndsByOffset, from.itemOffset);
    this.#longestMark = Math.max(this.#longestMark, lastExaminedPath.length);
    addMark(this.#pageEndsByOffset, itemOffset, lastExaminedPath);
  }

  /** Returns the path after which the search for the item that follows `path` may start. */
  skipGap(path: Path): Path {
    return this.#emptyRanges.get(path)?.lastExaminedPath ?? path;
  }

  /**
   * Records that there are no items after `last` and up to `end`. `from` is the path where that
   * page started.
   */
  recordGap(from: Path | null, last: Path, end: Path): void {
    if (from !== null && from !== last) releaseMark(this.#emptyRanges, from);
    this.#longestMark = Math.max(this.#longestMark, last.length, end.length);
    if (comparePaths(end, last) > 0) addMark(this.#emptyRanges, last, end);
  }
}

/**
 * Keeps the further of two positions, so that readers of one listing do not undo each other's
 * progress.
 */
function addMark<K>(marks: Map<K, SharedPosition>, key: K, position: Path): void {
  const { lastExaminedPath, readerCount } = marks.get(key) ?? {
    lastExaminedPath: position,
    readerCount: 0,
  };
  marks.delete(key);
  marks.set(key, {
    lastExaminedPath: comparePaths(lastExaminedPath, position) > 0 ? lastExaminedPath : position,
    readerCount: readerCount + 1,
  });
  if (marks.size > recentMax) marks.delete(marks.keys().next().value as K);
}

function releaseMark<K>(marks: Map<K, SharedPosition>, key: K): void {
  const mark = marks.get(key);
  if (mark !== undefined && --mark.readerCount === 0) marks.delete(key);
}

/**
 * Caches positions in listings, so that reading a page scans only that page, regardless of the size
 * of the listing and the number of interleaved readers. The cache never retains a view.
 *
 * Above `bytesMax`, the least recently used listings are evicted, and their readers must rescan
 * them once.
 */
export class CursorCache {
  readonly #bytesMax: number;
  /**
   * Keyed by the view's file map rather than by the view, because a log entry that changes no file
   * creates a new view with the same file map.
   */
  readonly #cursorsByFileMap = new WeakMap<object, Map<string, ListingCursor>>();
  /** The accounted size of each cursor, least recently used first. */
  readonly #sizesByCursor = new Map<ListingCursor, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    assert(bytesMax > 0, 'bytesMax must be positive');
    this.#bytesMax = bytesMax;
  }

  /** The estimated size of the cached listings. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns the cursor of the listing `key` in `files`. Call `close` after using it. */
  getOrCreateCursor(files: object, key: string): ListingCursor {
    let home = this.#cursorsByFileMap.get(files);
    if (home === undefined) {
      home = new Map();
      this.#cursorsByFileMap.set(files, home);
    }
    let cursor = home.get(key);
    if (cursor === undefined) {
      cursor = new ListingCursor(home, key);
      home.set(key, cursor);
    }
    return cursor;
  }

  /**
   * Accounts for the growth of `cursor`, and evicts other cursors if the cache is now too large.
   */
  recordUseAndEvict(cursor: ListingCursor): void {
    // Reinsert a cursor that was evicted during the scan, unless it was replaced: it holds the
    // reader's progress.
    if (!cursor.owningMap.has(cursor.listingKey)) cursor.owningMap.set(cursor.listingKey, cursor);
    if (cursor.owningMap.get(cursor.listingKey) !== cursor) return;
    this.#bytes += cursor.bytes - (this.#sizesByCursor.get(cursor) ?? 0);
    this.#sizesByCursor.delete(cursor);
    this.#sizesByCursor.set(cursor, cursor.bytes);
    if (this.#bytes <= this.#bytesMax) return;
    // Evict in bulk, because finding the first key of a `Map` scans past all deleted keys.
    for (const [oldest, size] of this.#sizesByCursor) {
      if (this.#bytes <= 0.99 * this.#bytesMax || oldest === cursor) return;
      this.#sizesByCursor.delete(oldest);
      oldest.owningMap.delete(oldest.listingKey);
      this.#bytes -= size;
    }
  }
}
