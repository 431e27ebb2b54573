import type { Scan } from '../scans.ts';

/** The comparisons between two yields, and the cost that a sort reports for them. */
const stepComparisons = 2048;
const stepCost = 64;

/** A stable merge sort that yields regularly. It takes ownership of `items`. */
export function* scanSort<T>(items: T[], compare: (a: T, b: T) => number): Scan<T[]> {
  const { length } = items;
  let [source, target] = [items, items.slice()];
  let comparisons = 0;
  for (let run = 1; run < length; run *= 2) {
    for (let from = 0; from < length; from += 2 * run) {
      const middle = Math.min(from + run, length);
      const to = Math.min(middle + run, length);
      for (let at = from, left = from, right = middle; at < to; at++) {
        let takesLeft = left < middle;
        if (takesLeft && right < to) {
          takesLeft = compare(source[left] as T, source[right] as T) <= 0;
          comparisons++;
        }
        target[at] = source[takesLeft ? left++ : right++] as T;
        if (comparisons < stepComparisons) continue;
        yield stepCost;
        comparisons = 0;
      }
    }
    [source, target] = [target, source];
  }
  return source;
}
