import { assert } from '../../base/index.ts';
import { comparePaths, type Path } from '../paths/index.ts';

/**
 * A chunk that exceeds this size is split. The size keeps the chunk count low for a million paths,
 * and insertions cheap.
 */
export const pieceMax = 256;

/** A range of paths in walk order that is stored in packed form, mostly with the values. */
export type Run<V> = {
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
  readonly open: (nth: number) => [Run<V>, Path[], Run<V>];
};

type Piece<V> = Path[] | Run<V>;

/**
 * A mutable set of paths in walk order, stored as a list of short chunks. Overwriting a file does
 * not touch it, so a simple structure is fast enough.
 */
export class SortedPaths<V> {
  /** No chunk is empty. */
  readonly #pieces: Piece<V>[];

  /**
   * @param chunks sorted and non-empty, with arrays of at most `chunkPathsMax` paths. The set takes
   * ownership.
   */
  constructor(pieces: Piece<V>[] = []) {
    this.#pieces = pieces;
  }

  /** Does nothing if the path is already present. */
  add(path: Path): void {
    const pieces = this.#pieces;
    const [nth, piece] = this.open(path);
    const at = firstFrom(piece, path);
    if (piece[at] === path) return;
    piece.splice(at, 0, path);
    if (piece.length <= pieceMax) return;
    // When appending, keep the chunk full, so that sorted input produces full chunks.
    const half = at === pieceMax && nth === pieces.length - 1 ? pieceMax : pieceMax >>> 1;
    pieces.splice(nth + 1, 0, piece.splice(half));
  }

  /** The path must be present. */
  delete(path: Path): void {
    const [nth, piece] = this.open(path);
    const at = firstFrom(piece, path);
    assert(piece[at] === path, 'cannot delete a path that is not in the set');
    if (piece.length > 1) piece.splice(at, 1);
    else this.#pieces.splice(nth, 1);
  }

  /**
   * Returns a cursor at `position`, or just after it if `after` is true. Any modification
   * invalidates the cursor.
   */
  from(place: Path, after: boolean): PathCursor<V> {
    const nth = this.#pieceOf(place);
    const piece = this.#pieces[nth] ?? [];
    const at = firstFrom(piece, place);
    return new PathCursor(this.#pieces, nth, after && isAt(piece, at, place) ? at + 1 : at);
  }

  /** Returns the last path before `position`. */
  before(place: Path): Path | null {
    const nth = this.#pieceOf(place);
    const at = firstFrom(this.#pieces[nth] ?? [], place);
    if (at > 0) return new PathCursor(this.#pieces, nth, at - 1).path;
    const previous = this.#pieces[nth - 1];
    return previous === undefined
      ? null
      : new PathCursor(this.#pieces, nth - 1, previous.length - 1).path;
  }

  /**
   * Returns the index and array of the chunk where `path` belongs, creating or unpacking the array
   * if needed.
   */
  open(path: Path): [number, Path[]] {
    const pieces = this.#pieces;
    const nth = this.#pieceOf(path);
    const piece = pieces[nth];
    if (Array.isArray(piece)) return [nth, piece];
    if (piece === undefined) {
      const first: Path[] = [];
      pieces.push(first);
      return [nth, first];
    }
    const at = firstFrom(piece, path);
    const [before, paths, after] = piece.open(isAt(piece, at, path) ? at : Math.max(0, at - 1));
    const opened = [before, paths, after].filter(({ length }) => length > 0);
    pieces.splice(nth, 1, ...opened);
    return [nth + opened.indexOf(paths), paths];
  }

  /**
   * Returns the index of the chunk where `path` belongs: the last one that does not start after it.
   */
  #pieceOf(path: Path): number {
    const pieces = this.#pieces;
    let low = 0;
    let high = pieces.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (compareAt(pieces[middle] as Piece<V>, 0, path) <= 0) low = middle;
      else high = middle;
    }
    return low;
  }
}

const compareAt = <V>(piece: Piece<V>, nth: number, path: Path): number =>
  Array.isArray(piece) ? comparePaths(piece[nth] as Path, path) : piece.compare(nth, path);

const isAt = <V>(piece: Piece<V>, nth: number, path: Path): boolean =>
  nth < piece.length && compareAt(piece, nth, path) === 0;

/** Returns the index of the first path that is not before `path`. */
function firstFrom<V>(piece: Piece<V>, path: Path): number {
  let low = 0;
  let high = piece.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareAt(piece, middle, path) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Points at a path, or past the end. */
export class PathCursor<V> {
  readonly #pieces: readonly Piece<V>[];
  #nth: number;
  #at: number;
  /** `null` past the end. */
  path: Path | null = null;

  constructor(pieces: readonly Piece<V>[], nth: number, at: number) {
    this.#pieces = pieces;
    this.#nth = nth;
    this.#at = at;
    this.#settle();
  }

  /** The current path's value, if it is stored in a packed run. */
  get value(): V | undefined {
    const piece = this.#pieces[this.#nth];
    return piece === undefined || Array.isArray(piece) ? undefined : piece.value(this.#at);
  }

  next(): void {
    this.#at++;
    this.#settle();
  }

  #settle(): void {
    if (this.#at >= (this.#pieces[this.#nth]?.length ?? 0)) {
      this.#nth++;
      this.#at = 0;
    }
    const piece = this.#pieces[this.#nth];
    if (piece === undefined) this.path = null;
    else this.path = Array.isArray(piece) ? (piece[this.#at] as Path) : piece.path(this.#at);
  }
}
