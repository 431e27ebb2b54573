import { assert } from '../../../base/index.ts';
import { comparePaths, type Path } from '../../paths/index.ts';

/**
 * A chunk that exceeds this size is split. The size keeps the chunk count low for a million paths,
 * and insertions cheap.
 */
export const chunkPathsMax = 256;

/** A range of paths in walk order that is stored in packed form, mostly with the values. */
export type PathRun<V> = {
  readonly length: number;
  readonly path: (nth: number) => Path;
  /** Compares the path at this index with `path`, like `comparePaths`. */
  readonly compare: (nth: number, path: Path) => number;
  /** Returns `undefined` if the value is stored elsewhere. */
  readonly value: (nth: number) => V | undefined;
  /**
   * Unpacks the paths around this index. Returns the run before them, the paths, and the run after
   * them.
   */
  readonly unpackAround: (nth: number) => [PathRun<V>, Path[], PathRun<V>];
};

type PathChunk<V> = Path[] | PathRun<V>;

/**
 * A mutable set of paths in walk order, stored as a list of short chunks. Overwriting a file does
 * not touch it, so a simple structure is fast enough.
 */
export class SortedPaths<V> {
  /** No chunk is empty. */
  readonly #chunks: PathChunk<V>[];
  /** Where the last deleted path was. A bulk delete finds its next path there without a search. */
  #lastDeleteChunkIndex = 0;
  #lastDeleteOffset = 0;

  /**
   * @param chunks sorted and non-empty, with arrays of at most `chunkPathsMax` paths. The set takes
   * ownership.
   */
  constructor(chunks: PathChunk<V>[] = []) {
    this.#chunks = chunks;
  }

  /** Does nothing if the path is already present. */
  add(path: Path): void {
    const chunks = this.#chunks;
    const [nth, chunk] = this.unpackChunkFor(path);
    const at = lowerBound(chunk, path);
    if (chunk[at] === path) return;
    chunk.splice(at, 0, path);
    if (chunk.length <= chunkPathsMax) return;
    // When appending, keep the chunk full, so that sorted input produces full chunks.
    const half =
      at === chunkPathsMax && nth === chunks.length - 1 ? chunkPathsMax : chunkPathsMax >>> 1;
    chunks.splice(nth + 1, 0, chunk.splice(half));
  }

  deleteIfPresent(path: Path): void {
    if (this.cursorAt(path, false).path === path) this.delete(path);
  }

  /** The path must be present. */
  delete(path: Path): void {
    let chunk = this.#chunks[this.#lastDeleteChunkIndex];
    if (Array.isArray(chunk) && chunk.length > 1 && chunk.at(-1) === path) return void chunk.pop();
    if (!Array.isArray(chunk) || chunk[this.#lastDeleteOffset] !== path) {
      [this.#lastDeleteChunkIndex, chunk] = this.unpackChunkFor(path);
      this.#lastDeleteOffset = lowerBound(chunk, path);
      assert(chunk[this.#lastDeleteOffset] === path, 'cannot delete a path that is not in the set');
    }
    if (chunk.length > 1) chunk.splice(this.#lastDeleteOffset, 1);
    else this.#chunks.splice(this.#lastDeleteChunkIndex, 1);
  }

  /**
   * Returns a cursor at `position`, or just after it if `after` is true. Any modification
   * invalidates the cursor.
   */
  cursorAt(position: Path, after: boolean): PathCursor<V> {
    const nth = this.#findChunk(position);
    const chunk = this.#chunks[nth] ?? [];
    const at = lowerBound(chunk, position);
    return new PathCursor(this.#chunks, nth, after && isPathAt(chunk, at, position) ? at + 1 : at);
  }

  /** Returns the last path before `position`. */
  lastBefore(position: Path): Path | null {
    const nth = this.#findChunk(position);
    const at = lowerBound(this.#chunks[nth] ?? [], position);
    if (at > 0) return new PathCursor(this.#chunks, nth, at - 1).path;
    const previous = this.#chunks[nth - 1];
    return previous === undefined
      ? null
      : new PathCursor(this.#chunks, nth - 1, previous.length - 1).path;
  }

  /**
   * Returns the index and array of the chunk where `path` belongs, creating or unpacking the array
   * if needed.
   */
  unpackChunkFor(path: Path): [number, Path[]] {
    const chunks = this.#chunks;
    const nth = this.#findChunk(path);
    const chunk = chunks[nth];
    if (Array.isArray(chunk)) return [nth, chunk];
    if (chunk === undefined) {
      const first: Path[] = [];
      chunks.push(first);
      return [nth, first];
    }
    const at = lowerBound(chunk, path);
    const [before, paths, after] = chunk.unpackAround(
      isPathAt(chunk, at, path) ? at : Math.max(0, at - 1),
    );
    const opened = [before, paths, after].filter(({ length }) => length > 0);
    chunks.splice(nth, 1, ...opened);
    return [nth + opened.indexOf(paths), paths];
  }

  /**
   * Returns the index of the chunk where `path` belongs: the last one that does not start after it.
   */
  #findChunk(path: Path): number {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (compareAt(chunks[middle] as PathChunk<V>, 0, path) <= 0) low = middle;
      else high = middle;
    }
    return low;
  }
}

const compareAt = <V>(chunk: PathChunk<V>, nth: number, path: Path): number =>
  Array.isArray(chunk) ? comparePaths(chunk[nth] as Path, path) : chunk.compare(nth, path);

const isPathAt = <V>(chunk: PathChunk<V>, nth: number, path: Path): boolean =>
  nth < chunk.length && compareAt(chunk, nth, path) === 0;

/** Returns the index of the first path that is not before `path`. */
function lowerBound<V>(chunk: PathChunk<V>, path: Path): number {
  let low = 0;
  let high = chunk.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareAt(chunk, middle, path) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Points at a path, or past the end. */
export class PathCursor<V> {
  readonly #chunks: readonly PathChunk<V>[];
  #chunkIndex: number;
  #offsetInChunk: number;
  /** `null` past the end. */
  path: Path | null = null;

  constructor(chunks: readonly PathChunk<V>[], chunkIndex: number, offsetInChunk: number) {
    this.#chunks = chunks;
    this.#chunkIndex = chunkIndex;
    this.#offsetInChunk = offsetInChunk;
    this.#loadCurrentPath();
  }

  /** The current path's value, if it is stored in a packed run. */
  get packedValue(): V | undefined {
    const chunk = this.#chunks[this.#chunkIndex];
    return chunk === undefined || Array.isArray(chunk)
      ? undefined
      : chunk.value(this.#offsetInChunk);
  }

  next(): void {
    this.#offsetInChunk++;
    this.#loadCurrentPath();
  }

  #loadCurrentPath(): void {
    if (this.#offsetInChunk >= (this.#chunks[this.#chunkIndex]?.length ?? 0)) {
      this.#chunkIndex++;
      this.#offsetInChunk = 0;
    }
    const chunk = this.#chunks[this.#chunkIndex];
    if (chunk === undefined) this.path = null;
    else
      this.path = Array.isArray(chunk)
        ? (chunk[this.#offsetInChunk] as Path)
        : chunk.path(this.#offsetInChunk);
  }
}
