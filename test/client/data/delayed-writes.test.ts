// @slow
import { expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { outcomeOf, World } from '../world.ts';

it('waits for a write that it has sent late, for as long as the node may delay it', async () => {
  const world = new World();
  let reportProgress = () => {};
  const onProgress = (handler: () => void) => {
    reportProgress = handler;
  };
  const dial = {
    connect: async (...args) => ({ ...(await world.dial.connect(...args)), onProgress }),
  };
  const client = world.client({}, 1, { dial });
  await client.nop();
  const delay = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      reportProgress();
      await world.clock.advance(500);
    }
  };
  const windowSize = 256;
  world.fates('set', ...Array(windowSize + 1).fill('slow'));
  const writes = Array.from({ length: windowSize + 1 }, () => outcomeOf(client.set('/a', '')));
  await delay(limits.transferMsMax);
  expect(world.of('set')).toHaveLength(windowSize);
  world.connected().sendDelayedResponses();
  await delay(limits.delayedWriteMsMax);
  expect(writes.at(-1).of()).toBe('pending');
  world.connected().sendDelayedResponses();
  await world.settle();
  expect(writes.at(-1).of()).not.toBeInstanceOf(Error);
});
