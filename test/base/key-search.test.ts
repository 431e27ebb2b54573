import { expect, test } from 'vitest';
import { KeySearch } from '../../src/base/index.ts';

test('scans a block for its first readers, and reads only a few keys for later ones', () => {
  let readCount = 0;
  const keyAt = (position: number) => {
    readCount++;
    return `k${(position * 7919) % 1000}`;
  };
  const search = new KeySearch(keyAt, 5000, 6024);
  const countReads = (key: string) => {
    readCount = 0;
    expect(search.findNext(5000, key, `${key}\0`)).toBe(6024);
    return readCount;
  };
  expect(countReads('a')).toBe(1024);
  for (let i = 0; i < 4; i++) countReads('a');
  for (const key of ['a', 'k5x', 'z']) expect(countReads(key)).toBeLessThan(15);
});
