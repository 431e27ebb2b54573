import type { Path } from '../../paths/index.ts';

/** Maximum writes per chunk of the undo log. */
export const undoWritesMax = 1024;
/**
 * A chunk also ends when its replaced values reach this size. The latest map always references the
 * last chunk, so without this bound it would retain `undoWritesMax` values of any size.
 */
export const undoBytesMax = 256 * 1024;

/** Returns the bytes that a replaced value keeps in memory. */
export type RetainedBytesEstimator<V> = (was: V | undefined) => number;

/**
 * One chunk of the undo log: the path and previous value of each write, in order. The log runs from
 * the oldest map still referenced to the latest. It uses chunks because the garbage collector would
 * have to traverse a linked list of writes one node at a time.
 */
export class UndoChunk<V> {
  readonly paths: Path[] = [];
  readonly previousValues: (V | undefined)[] = [];
  /** The next chunk, or `null` if this chunk is still being appended to. */
  next: UndoChunk<V> | null = null;
  replacedValueBytes = 0;
  #originalValues: Map<Path, V | undefined> | null = null;
  /** True at the offset of each write that deleted its path. */
  deletionFlags: (true | undefined)[] | null = null;

  /** Records a write and returns the chunk for the next one. */
  recordWrite(path: Path, was: V | undefined, bytes: number, isDeletion: boolean): UndoChunk<V> {
    if (isDeletion) {
      this.deletionFlags ??= [];
      this.deletionFlags[this.paths.length] = true;
    }
    this.paths.push(path);
    this.previousValues.push(was);
    this.replacedValueBytes += bytes;
    if (this.paths.length < undoWritesMax && this.replacedValueBytes < undoBytesMax) return this;
    this.next = new UndoChunk<V>();
    return this.next;
  }

  /** Makes this the last chunk, with only its first `length` writes. */
  truncate(length: number, replacedValueBytes: number): void {
    this.paths.length = length;
    this.previousValues.length = length;
    this.deletionFlags?.splice(length);
    this.replacedValueBytes = replacedValueBytes;
    this.next = null;
    this.#originalValues = null;
  }

  /** Returns false if the index was already built. */
  buildIndex(): boolean {
    if (this.#originalValues !== null) return false;
    this.#originalValues = indexFirstValues(this.paths, this.previousValues);
    return true;
  }

  /** The value of each path before its first write in this chunk. The chunk must be full. */
  get originalValues(): ReadonlyMap<Path, V | undefined> {
    this.#originalValues ??= indexFirstValues(this.paths, this.previousValues);
    return this.#originalValues;
  }
}

function indexFirstValues<V>(paths: readonly Path[], was: readonly V[]): Map<Path, V> {
  const first = new Map<Path, V>();
  for (let i = paths.length - 1; i >= 0; i--) first.set(paths[i] as Path, was[i] as V);
  return first;
}
