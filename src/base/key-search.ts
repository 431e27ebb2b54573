import { compareText } from './bytes.ts';

/** Sorting costs as much as this many scans of the block, so one reader alone never causes it. */
const scansBeforeSort = 4;

/**
 * Searches a block of a history for the keys of a range. It scans the block at first, and sorts it
 * once it has been scanned repeatedly, so that further searches take logarithmic time.
 */
export class KeySearch {
  readonly #keyAt: (position: number) => string;
  readonly #start: number;
  readonly #end: number;
  #missCount = 0;
  /** The offsets from `#start`, in the order of their keys. */
  #order: Uint16Array | null = null;

  /** The block has the positions [start, end), at most 65,536. Their keys must not change. */
  constructor(keyAt: (position: number) => string, start: number, end: number) {
    this.#keyAt = keyAt;
    this.#start = start;
    this.#end = end;
  }

  get isSorted(): boolean {
    return this.#order !== null;
  }

  /** Returns the first position at or after `from` with a key in [key, endKey), or the block's end. */
  findNext(from: number, key: string, endKey: string): number {
    for (let at = from; at < this.#end; at++) {
      const candidate = this.#keyAt(at);
      if (candidate >= key && candidate < endKey) return at;
      if (this.#order !== null) return this.#findInOrder(this.#order, at, key, endKey);
      if (++this.#missCount > scansBeforeSort * (this.#end - this.#start)) this.#sort();
    }
    return this.#end;
  }

  #sort(): void {
    const keys = Array.from({ length: this.#end - this.#start }, (_, i) =>
      this.#keyAt(this.#start + i),
    );
    const offsets = [...keys.keys()];
    offsets.sort((a, b) => compareText(keys[a] as string, keys[b] as string));
    this.#order = Uint16Array.from(offsets);
  }

  #findInOrder(order: Uint16Array, from: number, key: string, endKey: string): number {
    const low = this.#rank(order, 0, key);
    if (low === order.length || this.#keyAt(this.#start + (order[low] as number)) >= endKey)
      return this.#end;
    let next = this.#end;
    for (let i = this.#rank(order, low, endKey) - 1; i >= low; i--) {
      const position = this.#start + (order[i] as number);
      if (position >= from && position < next) next = position;
    }
    return next;
  }

  /** Returns the number of keys before `key`, which must be at least `min`. */
  #rank(order: Uint16Array, min: number, key: string): number {
    let low = min;
    let high = order.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#keyAt(this.#start + (order[middle] as number)) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
