import { expect, test } from 'vitest';
import { SlabAllocator } from '../../../src/core/tree/storage/slabs.ts';

const some = (length: number, first: number): Uint8Array =>
  new Uint8Array(length).map((_, i) => first + i);

test('values in slabs are independent copies', () => {
  const slabs = new SlabAllocator();
  const lengths = [1, 100, 0, 7, 256, 257, 511, 512, 5000, 100, 3, 400, 511, 511, 511, 511, 100];
  const source = lengths.map((length, i) => some(length + 2, i));
  const copies = source.map((bytes) => slabs.copy(bytes, 1, bytes.length - 1));
  const expected = source.map((bytes) => bytes.slice(1, -1));
  for (const bytes of source) bytes.fill(255);
  expect(copies).toEqual(expected);
});

test('small values share 4 KiB slabs, so no value retains more than 4 KiB', () => {
  const slabs = new SlabAllocator();
  const values = Array.from({ length: 10_000 }, (_, i) => slabs.copy(some(100, i), 0, 100));
  const buffers = new Set(values.map(({ buffer }) => buffer));
  expect(Math.max(...[...buffers].map(({ byteLength }) => byteLength))).toBe(4096);
  expect(buffers.size).toBe(250);
});

test('a large value gets a dedicated buffer of its exact size', () => {
  const slabs = new SlabAllocator();
  expect(slabs.copy(some(512, 0), 0, 512).buffer.byteLength).toBe(512);
  expect(slabs.copy(some(70_000, 0), 0, 70_000).buffer.byteLength).toBe(70_000);
});
