import { expect, onTestFinished, test, vi } from 'vitest';
import { BufferCollector } from '../../../src/io/system/buffer-collector.ts';

test('checks only until a second has passed without new buffers', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let bytes = 0;
  const collector = new BufferCollector(() => bytes);
  const countTimers = (newBytes, afterMs) => {
    bytes += newBytes;
    collector.onGarbageCollected();
    vi.advanceTimersByTime(afterMs);
    return vi.getTimerCount();
  };
  expect(countTimers(10_000, 0)).toBe(0);
  expect(countTimers(1e6, 900)).toBe(1);
  expect(countTimers(1e6, 900)).toBe(1);
  expect(countTimers(10_000, 100)).toBe(0);
  expect(countTimers(10_000, 0)).toBe(0);
  expect(countTimers(1e6, 0)).toBe(1);
});
