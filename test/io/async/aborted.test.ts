import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { aborted } from '../../../src/io/async/aborted.ts';

it('shares one listener among all waits for a signal', async () => {
  const ending = new AbortController();
  const { signal } = ending;
  const all = [aborted(signal), aborted(signal), aborted(signal)];
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  ending.abort();
  await Promise.all(all);
  await aborted(signal);
  await aborted(AbortSignal.abort());
});
