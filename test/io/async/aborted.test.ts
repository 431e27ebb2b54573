import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { waitForAbort } from '../../../src/io/async/aborted.ts';

it('shares one listener among all waits for a signal', async () => {
  const ending = new AbortController();
  const { signal } = ending;
  const all = [waitForAbort(signal), waitForAbort(signal), waitForAbort(signal)];
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  ending.abort();
  await Promise.all(all);
  await waitForAbort(signal);
  await waitForAbort(AbortSignal.abort());
});
