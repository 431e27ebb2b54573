import * as doozer from 'doozer';
import { startCluster } from 'doozer/node';
import { expect, test, vi } from 'vitest';
import scenario from './scenario.cjs';

test.each(['useRealTimers', 'useFakeTimers'])('works after %s', async (timers) => {
  vi[timers]();
  const cluster = await startCluster(1);
  try {
    await scenario(doozer, cluster.uri);
    expect(await (await cluster.connect()).getJson('/json')).toEqual({ a: 1 });
  } finally {
    await cluster.stop();
  }
});
