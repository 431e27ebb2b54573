import { expect, test } from 'vitest';
import { KeySearch } from '../../src/base/index.ts';

test('scans a block for its first readers, and only the keys added since for later ones', () => {
  let readCount = 0;
  const keyAt = (position: number) => {
    readCount++;
    return `k${(position * 7919) % 1000}`;
  };
  const search = new KeySearch(keyAt, 5000);
  const countReads = (key: string, to: number) => {
    readCount = 0;
    expect(search.findNext(5000, to, key, `${key}\0`)).toBe(to);
    return readCount;
  };
  expect(countReads('k5x', 6000)).toBe(1000);
  for (let i = 0; i < 5; i++) countReads('k5x', 6000);
  expect(['a', 'k5x', 'z'].map((key) => countReads(key, 6000))).toEqual([0, 1, 0]);
  expect(countReads('a', 6024)).toBe(24);
});
