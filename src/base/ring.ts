import { assert } from './assert.ts';

/** The number of items per chunk. */
const chunkLength = 1024;

/**
 * Avoids `new Array(chunkLength)`, because V8 would reserve those eight kilobytes on every push,
 * not only when a chunk is needed.
 */
function createChunk<T>(): (T | null)[] {
  const chunk: (T | null)[] = [];
  chunk.length = chunkLength;
  return chunk;
}

/**
 * A queue of items indexed by consecutive numbers. Items are stored in chunks, so growing never
 * copies an array of hundreds of thousands.
 *
 * Prefer it to a `Map` for short-lived entries. A `Map` reallocates its table every few dozen
 * changes, and once the garbage collector promotes one table to the old generation, everything
 * added afterwards is retained for much longer than necessary.
 */
export class Ring<T> {
  readonly #chunks: (T | null)[][] = [];
  /** The offset of the oldest item in the first chunk. */
  #headOffset = 0;
  /** The offset of the next free slot in the last chunk. */
  #tailOffset = chunkLength;
  #firstIndex: number;
  #endIndex: number;

  constructor(firstIndex: number, ...items: readonly (T | null)[]) {
    this.#firstIndex = firstIndex;
    this.#endIndex = firstIndex;
    for (const item of items) this.push(item);
  }

  /** The number of the oldest item. */
  get firstIndex(): number {
    return this.#firstIndex;
  }

  /** The number that the next item will get. */
  get endIndex(): number {
    return this.#endIndex;
  }

  push(item: T | null): void {
    if (this.#tailOffset === chunkLength) {
      this.#chunks.push(createChunk());
      this.#tailOffset = 0;
    }
    const last = this.#chunks[this.#chunks.length - 1];
    assert(last !== undefined, 'the ring must have a chunk to write to');
    last[this.#tailOffset++] = item;
    this.#endIndex++;
  }

  /** Returns the item with this number, or `null` if it was evicted or never set. */
  at(number: number): T | null {
    if (number < this.#firstIndex) return null;
    const position = this.#headOffset + number - this.#firstIndex;
    const chunk = this.#chunks[Math.floor(position / chunkLength)];
    return chunk?.[position % chunkLength] ?? null;
  }

  /** Replaces an item with `null` before it reaches the front of the queue. */
  clearAt(number: number): void {
    this.setAt(number, null);
  }

  setAt(number: number, item: T | null): void {
    assert(
      number >= this.#firstIndex && number < this.#endIndex,
      'cannot replace an item outside the ring',
    );
    const position = this.#headOffset + number - this.#firstIndex;
    const chunk = this.#chunks[Math.floor(position / chunkLength)];
    if (chunk !== undefined) chunk[position % chunkLength] = item;
  }

  /** Removes and returns the oldest item. */
  shift(): T | null {
    const chunk = this.#chunks[0];
    assert(chunk !== undefined && this.#firstIndex < this.#endIndex, 'cannot shift an empty ring');
    const oldest = chunk[this.#headOffset] ?? null;
    chunk[this.#headOffset++] = null;
    this.#firstIndex++;
    if (this.#headOffset === chunkLength) {
      this.#chunks.shift();
      this.#headOffset = 0;
    }
    return oldest;
  }
}
