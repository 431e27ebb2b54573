import type { EtcdKeyRange } from './types.ts';

/** The union of key ranges, so that checking a long transaction does not take quadratic time. */
export class RangeSet {
  /** The start and the exclusive end of each disjoint range, in ascending order. */
  readonly #bounds: string[] = [];

  add({ key, rangeEnd }: EtcdKeyRange): void {
    // Keys have one character per byte, so U+0100 follows them all.
    const end = rangeEnd === '' ? `${key}\0` : rangeEnd === '\0' ? '\u0100' : rangeEnd;
    if (end <= key) return;
    const [from, to] = [this.#countBoundsUpTo(key), this.#countBoundsUpTo(end)];
    const added = from % 2 === 0 ? [key] : [];
    if (to % 2 === 0) added.push(end);
    this.#bounds.splice(from, to - from, ...added);
  }

  has(key: string): boolean {
    return this.#countBoundsUpTo(key) % 2 === 1;
  }

  #countBoundsUpTo(key: string): number {
    let [low, high] = [0, this.#bounds.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#bounds[middle] as string) <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
