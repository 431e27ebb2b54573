import { performance } from 'node:perf_hooks';
import { describe, expect, test, vi } from 'vitest';
import { systemClock, systemRandom } from '../../../src/io/system/index.ts';

describe('systemClock()', () => {
  const clock = systemClock();

  test('never decreases', () => {
    let last = clock.now();
    for (let i = 0; i < 1000; i++) {
      const now = clock.now();
      expect(now).toBeGreaterThanOrEqual(last);
      last = now;
    }
  });

  test.runIf(process.platform === 'linux')('includes time during which the machine slept', () => {
    const before = clock.now();
    const steadyNow = performance.now.bind(performance);
    // Simulate the monotonic clock stopping for an hour while the other clocks continue.
    const asleep = vi.spyOn(performance, 'now').mockImplementation(() => steadyNow() - 3_600_000);
    try {
      // `before` can be ahead by the length of an earlier pause between two reads of the clocks.
      expect(clock.now()).toBeGreaterThan(before - 60_000);
    } finally {
      asleep.mockRestore();
    }
  });

  test('runs soon() before a timer, and never runs a cancelled timer', async () => {
    const seen: string[] = [];
    const cancelled = clock.after(1, () => seen.push('cancelled'));
    cancelled.cancel();
    cancelled.cancel();
    clock.soon(() => seen.push('soon'));
    await new Promise<void>((resolve) => {
      const from = clock.now();
      clock.after(20, () => {
        seen.push('after');
        expect(clock.now() - from).toBeGreaterThanOrEqual(19);
        resolve();
      });
    });
    expect(seen).toEqual(['soon', 'after']);
  });
});

describe('systemRandom()', () => {
  const random = systemRandom();

  test('returns the requested number of bytes, different each time', () => {
    expect(random.bytes(10)).toHaveLength(10);
    expect(random.bytes(32)).not.toEqual(random.bytes(32));
  });

  test('rejects sizes outside 1 to 1024', () => {
    expect(() => random.bytes(0)).toThrow('1 to 1024');
    expect(() => random.bytes(1025)).toThrow('1 to 1024');
  });

  test('returns 32-bit seeds', () => {
    for (let i = 0; i < 100; i++) {
      const seed = random.seed();
      expect(seed).toBe(seed >>> 0);
    }
  });
});
