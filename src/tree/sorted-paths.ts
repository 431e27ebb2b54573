import { assert } from '../base/index.ts';
import { comparePaths, type Path } from '../paths/index.ts';

/** A full piece is cut in two. Large enough for a million paths to have few pieces, and small enough to be moved along. */
export const pieceMax = 256;

/** Paths in walk order that are kept in another form, most with their values. */
export type Run<V> = {
  readonly length: number;
  readonly path: (nth: number) => Path;
  /** The path there to `path`, as `comparePaths` says it. */
  readonly compare: (nth: number, path: Path) => number;
  /** `undefined`: it is not kept here. */
  readonly value: (nth: number) => V | undefined;
  /** What comes before some paths around the nth, these, and what comes after them. */
  readonly open: (nth: number) => [Run<V>, Path[], Run<V>];
};

type Piece<V> = Path[] | Run<V>;

/**
 * Paths in walk order, each once, changed in place: a list of short lists. Writing over a file does not come
 * here, so nothing has to be better than simple.
 */
export class SortedPaths<V> {
  /** None is empty. */
  readonly #pieces: Piece<V>[];

  /** @param pieces  in order, none empty and no list longer than `pieceMax`; they are this one's from now on. */
  constructor(pieces: Piece<V>[] = []) {
    this.#pieces = pieces;
  }

  /** Does nothing if the path is there. */
  add(path: Path): void {
    const pieces = this.#pieces;
    const [nth, piece] = this.open(path);
    const at = firstFrom(piece, path);
    if (piece[at] === path) return;
    piece.splice(at, 0, path);
    if (piece.length <= pieceMax) return;
    // Paths that come in order leave full pieces behind.
    const half = at === pieceMax && nth === pieces.length - 1 ? pieceMax : pieceMax >>> 1;
    pieces.splice(nth + 1, 0, piece.splice(half));
  }

  /** The path is there. */
  delete(path: Path): void {
    const [nth, piece] = this.open(path);
    const at = firstFrom(piece, path);
    assert(piece[at] === path, 'what is deleted is there');
    if (piece.length > 1) piece.splice(at, 1);
    else this.#pieces.splice(nth, 1);
  }

  /** Goes through all paths at `place` or later, or only later ones. Of no use after a change. */
  from(place: Path, after: boolean): PathCursor<V> {
    const nth = this.#pieceOf(place);
    const piece = this.#pieces[nth] ?? [];
    const at = firstFrom(piece, place);
    return new PathCursor(this.#pieces, nth, after && isAt(piece, at, place) ? at + 1 : at);
  }

  /** Returns the last path before `place`. */
  before(place: Path): Path | null {
    const nth = this.#pieceOf(place);
    const at = firstFrom(this.#pieces[nth] ?? [], place);
    if (at > 0) return new PathCursor(this.#pieces, nth, at - 1).path;
    const previous = this.#pieces[nth - 1];
    return previous === undefined
      ? null
      : new PathCursor(this.#pieces, nth - 1, previous.length - 1).path;
  }

  /** The list in which `path` stands, or would, and its place. It is made where there is none yet. */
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

  /** The piece in which `path` stands, or would: the last one that does not begin after it. */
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

/** Where the first path stands that does not come before `path`. */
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

/** Stands on a path, or behind the last one. */
export class PathCursor<V> {
  readonly #pieces: readonly Piece<V>[];
  #nth: number;
  #at: number;
  /** `null` behind the last one. */
  path: Path | null = null;

  constructor(pieces: readonly Piece<V>[], nth: number, at: number) {
    this.#pieces = pieces;
    this.#nth = nth;
    this.#at = at;
    this.#settle();
  }

  /** What stands there, if it is kept with the path. */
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
