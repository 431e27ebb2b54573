import { findFirst } from '../../../base/index.ts';
import type { EtcdKeyRange } from './types.ts';

/** Keys have one character per byte, so U+0100 follows them all. */
const toEnd = (key: string, rangeEnd: string): string =>
  rangeEnd === '' ? `${key}\0` : rangeEnd === '\0' ? '\u0100' : rangeEnd;

function measureCommonPrefix(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

/** The union of key ranges, with lookups in logarithmic time. */
export class RangeSet {
  /** The start and the exclusive end of each disjoint range, in ascending order. */
  readonly #bounds: string[] = [];

  add({ key, rangeEnd }: EtcdKeyRange): void {
    const end = toEnd(key, rangeEnd);
    if (end <= key) return;
    const to = this.#countBoundsUpTo(end);
    let from = this.#countBoundsUpTo(key);
    // Adjacent ranges merge.
    if (this.#bounds[from - 1] === key) from--;
    const added = from % 2 === 0 ? [key] : [];
    if (to % 2 === 0) added.push(end);
    this.#bounds.splice(from, to - from, ...added);
  }

  has(key: string): boolean {
    return this.#countBoundsUpTo(key) % 2 === 1;
  }

  covers({ key, rangeEnd }: EtcdKeyRange): boolean {
    const at = this.#countBoundsUpTo(key);
    return at % 2 === 1 && toEnd(key, rangeEnd) <= (this.#bounds[at] as string);
  }

  /**
   * For a key in the set, returns the length of a prefix whose keys are all in the set. The length
   * exceeds that of `key` if there is no such prefix.
   */
  measureCoveredPrefix(key: string): number {
    const at = this.#countBoundsUpTo(key);
    const [start = '', end = ''] = this.#bounds.slice(at - 1, at + 1);
    return Math.max(
      Math.min(start.length, measureCommonPrefix(key, start) + 1),
      measureCommonPrefix(key, end) + 1,
    );
  }

  #countBoundsUpTo(key: string): number {
    return findFirst(0, this.#bounds.length, (i) => (this.#bounds[i] as string) > key);
  }
}
