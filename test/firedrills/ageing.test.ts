import { expect, test } from 'vitest';
import { findGrowth } from '../../firedrills/ageing/growth.ts';

const findInHeap = (mibs) =>
  findGrowth(
    mibs.map((mib) => ({ heapBytes: mib * 2 ** 20, bufferBytes: 0, descriptors: 9, diskBytes: 0 })),
  );

test('steady growth fails the drill, but a cache that fills and a log that is compacted do not', () => {
  expect(findInHeap([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])).toEqual([
    expect.stringContaining('heapBytes'),
  ]);
  expect(findInHeap([10, 20, 30, 40, 40, 40, 40, 41, 40, 41, 41, 41])).toEqual([]);
  expect(findInHeap([10, 20, 30, 40, 10, 20, 30, 40, 10, 20, 30, 40])).toEqual([]);
});
