import { Agent } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

/** A backend that never closes an idle connection, and counts the open ones. */
async function backend(handler: Parameters<typeof instance>[0]) {
  const { port, server } = await instance(handler);
  server.keepAliveTimeout = 0;
  const counts = { open: 0, total: 0, resets: 0 };
  server.on('connection', (socket) => {
    counts.open++;
    counts.total++;
    socket.on('error', () => counts.resets++).on('close', () => counts.open--);
  });
  return { port, counts };
}

it.each([1, 4])(
  'keeps no more connections than %i clients need for POST and GET',
  async (clients) => {
    const { directory, port } = await startProxy({ timeouts: { recentMs: 600_000 } });
    const { port: own, counts } = await backend((_, response) => response.end());
    directory.serve('web', [own]);
    const run = async () => {
      const agent = new Agent({ keepAlive: true, maxSockets: 1 });
      onTestFinished(() => agent.destroy());
      for (let i = 0; i < 10; i++) {
        await sendRequest(port, 'web.localhost', { agent, method: 'POST', body: 'x' });
        await sendRequest(port, 'web.localhost', { agent });
      }
    };
    await Promise.all(Array.from({ length: clients }, run));
    await eventually(() => expect(counts.open).toBeLessThanOrEqual(clients));
    // Other clients can displace a client's connection until its second POST, which is its third request.
    expect(counts.total).toBeLessThanOrEqual(clients === 1 ? 1 : 3 * clients);
    expect(counts.resets).toBe(0);
  },
);

it('closes the connections of a burst soon after it, but not one with a slow request', async () => {
  const { directory, port } = await startProxy({ timeouts: { idleMs: limits.proxyIdleMs } });
  const pending: (() => void)[] = [];
  const { port: own, counts } = await backend((_, response) =>
    pending.push(() => response.end('done')),
  );
  directory.serve('web', [own]);
  const responses = Array.from({ length: 10 }, () => sendRequest(port, 'web.localhost'));
  await eventually(() => expect(pending).toHaveLength(10));
  for (const finish of pending.splice(1)) finish();
  await eventually(() => expect(counts.open).toBe(1));
  pending[0]();
  for (const { body } of await Promise.all(responses)) expect(body).toBe('done');
});
