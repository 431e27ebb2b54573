// @slow
import { afterEach, expect, test, vi } from 'vitest';
import { TestNodes } from './support/test-nodes.ts';

afterEach(() => vi.useRealTimers());

test('a node that fails to join leaves no periodic work', async () => {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout'],
    shouldAdvanceTime: true,
  });
  const nodes = new TestNodes();
  const { address } = await nodes.start('a');
  await expect(nodes.start('b', { attach: [address], clusterName: 'other' })).rejects.toThrow(
    'Cannot attach',
  );
  expect(vi.getTimerCount()).toBeGreaterThan(0);
  await nodes.end();
  await vi.advanceTimersByTimeAsync(600_000);
  expect(vi.getTimerCount()).toBe(0);
});
