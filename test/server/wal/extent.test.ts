import { describe, expect, test } from 'vitest';
import { logIndex, term } from '../../../src/base/index.ts';
import { LogExtent } from '../../../src/server/wal/extent.ts';
import { at } from './support.ts';

const listTerms = (extent: LogExtent, upTo: number): (number | null)[] =>
  Array.from({ length: upTo + 2 }, (_, i) => extent.termAt(logIndex(i)));

describe('LogExtent', () => {
  test('returns the term of each position in the log, and null outside it', () => {
    const extent = new LogExtent();
    for (const [index, of] of [
      [1, 1],
      [2, 1],
      [3, 4],
    ] as const)
      extent.append(logIndex(index), term(of));
    expect(listTerms(extent, 3)).toEqual([0, 1, 1, 4, null]);
    expect(extent.contains(at(2, 1))).toBe(true);
    expect(extent.contains(at(2, 4))).toBe(false);
    expect(extent.lastPosition).toEqual(at(3, 4));
  });

  test('rejects a gap, a decreasing term and a truncation before its first known position', () => {
    const extent = new LogExtent(at(5, 3));
    expect(() => extent.append(logIndex(7), term(3))).toThrow('must be consecutive');
    expect(() => extent.append(logIndex(6), term(2))).toThrow('R2');
    expect(() => extent.truncateFrom(logIndex(5))).toThrow('must not be truncated');
  });
});
