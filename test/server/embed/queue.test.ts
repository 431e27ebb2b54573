import { tracingChannel } from 'node:diagnostics_channel';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../../src/server/embed/index.ts';

test('advance runs the delayed jobs of a queue at their times', async () => {
  await using cluster = await startCluster(3);
  const queue = (await cluster.connect()).queue('/q');
  const runs = [];
  for (const _ of [1, 2])
    void (await cluster.connect()).queue('/q').work(({ data }) => runs.push(data));
  for (const delay of ['366d', '10m', '0s']) await queue.add(delay, { delay });
  await cluster.advance('5m');
  expect(runs).toEqual(['0s']);
  await cluster.advance('5m');
  expect(runs).toEqual(['0s', '10m']);
  await cluster.advance('366d');
  expect(runs).toEqual(['0s', '10m', '366d']);
});

test('the default retries outlast a day, and each attempt is traced', async () => {
  const traced = [];
  const subscriber = { error: (run) => traced.push(run) };
  tracingChannel('doozer:run').subscribe(subscriber);
  onTestFinished(() => void tracingChannel('doozer:run').unsubscribe(subscriber));
  await using cluster = await startCluster(1);
  const client = await cluster.connect();
  const queue = client.namespace('/shop').queue('/q');
  const error = new Error('down');
  void queue.work(() => Promise.reject(error), { onRetry: () => {} });
  await queue.add(null, { group: 'g' });
  await cluster.advance('26h');
  expect(await client.stat('/shop/q/.queue/failed')).toBeNull();
  await cluster.advance('12h');
  expect(await client.stat('/shop/q/.queue/failed')).toMatchObject({ count: 1 });
  expect(traced).toHaveLength(40);
  expect(traced[39]).toMatchObject({
    kind: 'queue',
    path: '/shop/q',
    group: 'g',
    attempt: 40,
    error,
  });
});
