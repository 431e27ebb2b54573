import { expect, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { readBodies, StoredFile } from '../../../src/core/tree/index.ts';
import { ValueCache } from '../../../src/server/values/cache.ts';
import { scale } from '../../support/scale.ts';

const bytesMax = 8192;

function createFile(length, fill) {
  const file = new StoredFile(new Uint8Array(length).fill(fill), 1, 1, 0, null, 0);
  file.source = { hasWritten: () => true };
  return file;
}

test.each([1, 2, 3].slice(0, scale(3)))(
  'cached bodies stay intact while blocks are reused (seed %i)',
  (seed) => {
    const random = createPrng(seed);
    const cache = new ValueCache(bytesMax);
    let cached = [];
    for (let i = 0; i < 3000; i++) {
      const file = createFile(1 + random.below(random.below(50) === 0 ? 2 * bytesMax : 300), i);
      cached.push({ file, body: file.body });
      cache.add(file);
      cached = cached.filter((it) => it.file.isLoaded);
      expect(cached.filter((it) => Buffer.compare(it.file.body, it.body) !== 0)).toEqual([]);
      expect(cache.bytes).toBeLessThanOrEqual(bytesMax);
      if (file.length <= 300) expect(file.isLoaded).toBe(true);
    }
  },
);

test('a body that was read stays valid after its block is reused', () => {
  const cache = new ValueCache(bytesMax);
  const file = createFile(200, 1);
  cache.add(file);
  const { body } = file;
  for (let i = 0; i < 500; i++) cache.add(createFile(200, 2));
  expect(file.isLoaded).toBe(false);
  expect(body).toEqual(new Uint8Array(200).fill(1));
});

test('evicts and overwrites nothing during withoutEviction', () => {
  const cache = new ValueCache(bytesMax);
  const file = createFile(200, 1);
  cache.add(file);
  cache.withoutEviction(() => {
    for (let i = 0; i < 500; i++) cache.add(createFile(200, 2));
    expect(file.body).toEqual(new Uint8Array(200).fill(1));
  });
  expect(file.isLoaded).toBe(false);
});

test('readBodies copies the cached bodies into one buffer, which outlives their block', () => {
  const random = createPrng(1);
  const cache = new ValueCache(bytesMax);
  const files = Array.from({ length: 24 }, (_, i) => createFile(i % 5 && random.below(200), i));
  const expected = files.map(({ body }) => body);
  const isCached = (_, i) => i % 3 > 0 && files[i].length > 0;
  for (const [i, file] of files.entries()) if (i % 3 > 0) cache.add(file);
  const bodies = readBodies(files);
  for (let i = 0; i < 500; i++) cache.add(createFile(200, 255));
  expect(bodies).toEqual(expected);
  expect(new Set(bodies.filter(isCached).map(({ buffer }) => buffer)).size).toBe(1);
  expect(bodies[3].buffer).toBe(expected[3].buffer);
});
