import type { Path } from '../paths/index.ts';

/** How many writes one piece of a log remembers. */
export const undoMax = 1024;
/**
 * A piece also ends when its replaced values add up to this. The newest map always references the last piece, so
 * without this bound it would retain `undoMax` values of any size.
 */
export const undoBytesMax = 256 * 1024;

/** Returns the bytes that a replaced value keeps in memory. */
export type Weigh<V> = (was: V | undefined) => number;

/**
 * What stood at some paths before each of some writes, in order: a piece of a log that begins with the oldest
 * map anybody holds and ends with the newest. Pieces, and not a list of writes, since the collector would have
 * to follow such a list one by one.
 */
export class Undo<V> {
  readonly paths: Path[] = [];
  readonly was: (V | undefined)[] = [];
  /** What came after; `null`: this is the last piece, and is written to. */
  next: Undo<V> | null = null;
  #bytes = 0;
  #first: Map<Path, V | undefined> | null = null;

  /** The piece in which the next write is to be noted. */
  note(path: Path, was: V | undefined, bytes: number): Undo<V> {
    this.paths.push(path);
    this.was.push(was);
    this.#bytes += bytes;
    if (this.paths.length < undoMax && this.#bytes < undoBytesMax) return this;
    this.next = new Undo<V>();
    return this.next;
  }

  /** Returns false if `first` was already built. */
  buildIndex(): boolean {
    if (this.#first !== null) return false;
    this.#first = firstOf(this.paths, this.was);
    return true;
  }

  /** What stood at each path before all of this full piece. */
  get first(): ReadonlyMap<Path, V | undefined> {
    this.#first ??= firstOf(this.paths, this.was);
    return this.#first;
  }
}

function firstOf<V>(paths: readonly Path[], was: readonly V[]): Map<Path, V> {
  const first = new Map<Path, V>();
  for (let i = paths.length - 1; i >= 0; i--) first.set(paths[i] as Path, was[i] as V);
  return first;
}
