import { expect, it } from 'vitest';
import {
  handleRestartRequests,
  isRestartDenied,
  restartAll,
} from '../../../src/cli/doozer/run/restarts.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, serve } from '../../client/fake-server.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { eventually } from '../../support/until.ts';

it('reports the registered failure reason if an instance does not recover in time', async () => {
  await withEnoughTime(1000, async (ms) => {
    const cluster = new FakeCluster();
    const server = await serve(cluster);
    const client = await connected({ addresses: [server.address] });
    const failing = { address: '10.0.0.1:80', state: 'failing', reason: 'GET /health: status 503' };
    cluster.set('/service/web/a', JSON.stringify(failing));
    const stop = new AbortController();
    const waiting = new Promise<null>(() => undefined);
    void handleRestartRequests(client, { id: 'a', name: 'web' }, () => waiting, stop.signal);
    const others = { queue: [], instances: [{ id: 'a', ...failing }] };
    const restarted = restartAll(client, 'web', others, ms, () => undefined);
    await expect(restarted).rejects.toThrow(
      'web a is unhealthy after its restart: GET /health: status 503',
    );
    stop.abort();
  });
});

it.each([0.5, 1500.5, 400 * 86_400_000])(
  'restarts with a stop time of %d ms, which no lease can have',
  async (stopMs) => {
    const server = await serve(new FakeCluster());
    const client = await connected({ addresses: [server.address] });
    const stop = new AbortController();
    void handleRestartRequests(client, { id: 'a', name: 'web' }, async () => null, stop.signal);
    const state = { queue: [], instances: [{ id: 'a', address: '10.0.0.1:80' }] };
    // The shortest lease can expire on a busy machine.
    await eventually(async () =>
      expect(await restartAll(client, 'web', state, stopMs, () => undefined)).toEqual(['a']),
    );
    stop.abort();
  },
);

it('finds out whether the account may answer restart requests, without writing', async () => {
  const cluster = new FakeCluster();
  const server = await serve(cluster);
  const client = await connected({ addresses: [server.address] });
  const isDenied = () =>
    isRestartDenied(client, { id: 'a', name: 'web' }, new AbortController().signal);
  expect([await isDenied(), cluster.events]).toEqual([false, []]);
  server.node.refuse = (request) =>
    JSON.stringify(request).includes('/run/web') ? 'ERR_ACCESS_DENIED' : null;
  expect(await isDenied()).toBe(true);
});
