// @slow
import { expect, test } from 'vitest';
import { BufferBallast } from '../../../src/io/system/buffer-ballast.ts';

const mib = 1024 * 1024;

/** Returns the MiB of garbage between full collections, under V8's rule of 64 MiB above the lowest total. */
function measureIntervals(heapMib) {
  const ballast = new BufferBallast();
  const intervals = [];
  let [garbage, lowest] = [0, 0];
  while (intervals.length < 5) {
    garbage += 2 * mib;
    const isFull = garbage + ballast.bytes > lowest + 64 * mib;
    if (isFull) {
      intervals.push(garbage / mib);
      [garbage, lowest] = [0, ballast.bytes];
    }
    ballast.onGarbageCollected(isFull, heapMib * mib, garbage + ballast.bytes);
    lowest = Math.min(lowest, garbage + ballast.bytes);
  }
  return intervals.slice(1);
}

test.each([
  [100, 64, 70],
  [400, 100, 170],
  [1000, 250, 320],
])('a heap of %i MiB is collected after %i to %i MiB of dead buffers', (heapMib, min, max) => {
  const intervals = measureIntervals(heapMib);
  expect(Math.min(...intervals)).toBeGreaterThanOrEqual(min);
  expect(Math.max(...intervals)).toBeLessThanOrEqual(max);
});
