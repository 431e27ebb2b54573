// Stores millions of keys compactly as ranges, and finds overlapping ranges at the end.
import type { KeyForm } from '../../src/client/connect/index.ts';

/** Consecutive keys: the prefix `head` followed by the numbers `first` to `last`. */
type Range = { readonly head: string; readonly first: number; readonly last: number };

/** The number of trailing UUID digits that give a key's position in its set. */
const positionDigits = 5;

const splitKey = (form: KeyForm, key: string): readonly [head: string, place: number] =>
  form === 'uuid'
    ? [key.slice(0, -positionDigits), Number.parseInt(key.slice(-positionDigits), 16)]
    : [form, Number(key)];

export class KeyRanges {
  readonly #ranges: Range[] = [];
  keys = 0;

  /** Adds the keys of one set, in order. */
  add(form: KeyForm, keys: readonly (string | number)[]): void {
    this.keys += keys.length;
    let [head, first] = ['', 0];
    let last = -1;
    const put = () => {
      if (last >= first) this.#ranges.push({ head, first, last });
    };
    for (const key of keys) {
      const [prefix, position] = splitKey(form, String(key));
      if (prefix !== head || position !== last + 1) {
        put();
        [head, first] = [prefix, position];
      }
      last = position;
    }
    put();
  }

  /** Returns the overlaps between ranges, which are keys that were issued twice. */
  duplicates(): string[] {
    const order = ({ head, first }: Range, other: Range): number =>
      head === other.head ? first - other.first : head < other.head ? -1 : 1;
    const found: string[] = [];
    let before: Range = { head: '', first: 0, last: -1 };
    for (const range of this.#ranges.sort(order)) {
      if (before.head === range.head && range.first <= before.last) {
        found.push(`${range.head} ${range.first} to ${Math.min(range.last, before.last)}`);
      }
      if (before.head !== range.head || range.last > before.last) before = range;
    }
    return found;
  }
}
