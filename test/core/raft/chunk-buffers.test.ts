import { expect, test } from 'vitest';
import { ChunkBuffers } from '../../../src/core/raft/chunk-buffers.ts';

const mib = 1024 * 1024;

test('reuses a released buffer once, and only for a chunk of a similar size', () => {
  const buffers = new ChunkBuffers();
  const first = buffers.take(mib);
  buffers.release(first);
  const lengths = [2 * mib, mib / 2, mib + 1000, mib];
  expect(lengths.map((length) => buffers.take(length) === first)).toEqual([
    false,
    false,
    true,
    false,
  ]);
});

test('frees the oldest spare buffers beyond its limit', () => {
  const buffers = new ChunkBuffers();
  const taken = Array.from({ length: 5 }, () => buffers.take(2 * mib));
  for (const buffer of taken) buffers.release(buffer);
  expect(taken.map(({ byteLength }) => byteLength / mib)).toEqual([0, 0, 2.5, 2.5, 2.5]);
});
