import { expect, onTestFinished, test, vi } from 'vitest';
import { BufferCollector } from '../../../src/io/system/buffer-collector.ts';

test('checks only until a second has passed without a collection', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const collector = new BufferCollector();
  const countTimersAfter = (ms) => {
    collector.onGarbageCollected();
    vi.advanceTimersByTime(ms);
    return vi.getTimerCount();
  };
  expect([900, 900, 1000, 900].map(countTimersAfter)).toEqual([1, 1, 0, 1]);
});
