import type { Scan } from '../scans.ts';

/** The items that are merged between two yields, and the cost that a sort reports for them. */
const stepMoves = 2048;
const stepCost = 64;

/** A stable merge sort that yields regularly. It takes ownership of `items`. */
export function* scanSort<T>(items: T[], compare: (a: T, b: T) => number): Scan<T[]> {
  const { length } = items;
  let [source, target] = [items, items.slice()];
  let moves = 0;
  for (let run = 1; run < length; run *= 2) {
    for (let from = 0; from < length; from += 2 * run) {
      const middle = Math.min(from + run, length);
      const to = Math.min(middle + run, length);
      const isInOrder = middle === to || compare(source[middle - 1] as T, source[middle] as T) <= 0;
      for (let at = from, left = from, right = middle; at < to; at++) {
        let takesLeft = left < middle;
        if (takesLeft && right < to && !isInOrder)
          takesLeft = compare(source[left] as T, source[right] as T) <= 0;
        target[at] = source[takesLeft ? left++ : right++] as T;
        if (++moves < stepMoves) continue;
        yield stepCost;
        moves = 0;
      }
    }
    [source, target] = [target, source];
  }
  return source;
}
