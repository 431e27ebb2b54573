import { expect, it, onTestFinished, vi } from 'vitest';
import { lastOfEachBurst } from '../../src/cli/doozer/watch/bursts.ts';

it('cuts off a burst that does not end, and loses no last item', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  async function* items() {
    for (let i = 0; i < 25; i++) {
      yield i;
      await new Promise((resolve) => setTimeout(resolve, i < 24 ? 90 : 1000));
    }
  }
  const seen = [];
  const reading = (async () => {
    for await (const item of lastOfEachBurst(items(), 100)) seen.push(item);
  })();
  await vi.advanceTimersByTimeAsync(5000);
  await reading;
  expect(seen).toEqual([11, 23, 24]);
});
