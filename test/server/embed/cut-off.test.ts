import { once } from 'node:events';
import { expect, test } from 'vitest';
import { startCluster } from '../../../src/server/embed/index.ts';

test('a holder that is cut off loses its lock, and cannot write after it has reconnected', async () => {
  await using cluster = await startCluster(1);
  const [first, second] = [await cluster.connect(), await cluster.connect()];
  const lock = await first.lock('/lock/report', { lengthMs: 2000 });
  cluster.cutOff(first);
  if (!lock.lost.aborted) await once(lock.lost, 'abort');
  const next = await second.lock('/lock/report', { lengthMs: 60_000 });
  await second.set('/report', 'new', { guard: next.guard });
  cluster.reconnect(first);
  await expect(
    first.set('/report', 'old', { guard: lock.guard, timeoutMs: 60_000 }),
  ).rejects.toMatchObject({ code: 'ERR_LOCK_LOST' });
  expect((await first.get('/report')).text()).toBe('new');
  for (const other of [{}, null, undefined])
    expect(() => cluster.cutOff(other)).toThrow('Expected a client from connect()');
});
