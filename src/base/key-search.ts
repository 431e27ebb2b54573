import { compareText } from './bytes.ts';
import { findFirst } from './lists.ts';

/** A sort costs several scans of the block, so one reader alone never causes it. */
const scansBeforeSort = 4;
const noOffsets = new Uint16Array(0);

/**
 * Searches a block of a history for the keys of a range. It scans the block at first, and sorts it
 * once it has been scanned repeatedly, so that further searches take logarithmic time. The block may
 * grow to 65,536 keys, but a key must not change.
 */
export class KeySearch {
  readonly #keyAt: (position: number) => string;
  readonly #start: number;
  /** The keys that scans have passed over since the last sort. */
  #missCount = 0;
  /** The keys at the time of that sort, and the offset of each from `#start`. */
  #sortedKeys: readonly string[] = [];
  #offsets = noOffsets;

  /** @param start  the first position of the block. */
  constructor(keyAt: (position: number) => string, start: number) {
    this.#keyAt = keyAt;
    this.#start = start;
  }

  /** The position from which a search has to scan. */
  get sortedEnd(): number {
    return this.#start + this.#sortedKeys.length;
  }

  /** Returns the first position in [from, to) whose key is in [key, endKey), or `to`. */
  findNext(from: number, to: number, key: string, endKey: string): number {
    if (from >= to) return to;
    if (this.#missCount > scansBeforeSort * (to - this.#start) && to > this.sortedEnd)
      this.#sort(to);
    const { sortedEnd } = this;
    const scanFrom = from < sortedEnd ? this.#findSorted(from, key, endKey) : from;
    if (scanFrom < sortedEnd || scanFrom >= to) return Math.min(scanFrom, to);
    let at = scanFrom;
    while (at < to && !this.#isInRange(at, key, endKey)) at++;
    this.#missCount += at - scanFrom;
    return at;
  }

  #isInRange(position: number, key: string, endKey: string): boolean {
    const candidate = this.#keyAt(position);
    return candidate >= key && candidate < endKey;
  }

  #sort(end: number): void {
    const keys = Array.from({ length: end - this.#start }, (_, i) => this.#keyAt(this.#start + i));
    const offsets = [...keys.keys()];
    offsets.sort((a, b) => compareText(keys[a] as string, keys[b] as string));
    this.#sortedKeys = offsets.map((offset) => keys[offset] as string);
    this.#offsets = Uint16Array.from(offsets);
    this.#missCount = 0;
  }

  /** Returns `sortedEnd` if no sorted key from `from` on is in the range. */
  #findSorted(from: number, key: string, endKey: string): number {
    const keys = this.#sortedKeys;
    let next = this.sortedEnd;
    if (endKey <= (keys[0] as string) || key > (keys[keys.length - 1] as string)) return next;
    // Without this, a watch of all keys would take quadratic time.
    if (this.#isInRange(from, key, endKey)) return from;
    const low = countBefore(keys, key);
    if ((keys[low] as string) >= endKey) return next;
    for (let i = countBefore(keys, endKey) - 1; i >= low; i--) {
      const position = this.#start + (this.#offsets[i] as number);
      if (position >= from && position < next) next = position;
    }
    return next;
  }
}

function countBefore(sortedKeys: readonly string[], key: string): number {
  return findFirst(0, sortedKeys.length, (i) => (sortedKeys[i] as string) >= key);
}
