import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startNode } from '../../../src/server/embed/index.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { connected, silentPort } from '../fake-server.ts';
import { collectWarnings } from '../warnings.ts';

it('connects in the background, and fails requests while no node responds', async () => {
  const { address, close } = await silentPort();
  await close();
  const options = { background: true, failFast: true, requestTimeoutMs: 3_600_000 };
  const client = await connected(address, options);
  const reason = await new Promise((resolve) => client.on('disconnected', resolve));
  expect(reason).toMatchObject({ code: 'ERR_UNREACHABLE' });
  expect(client.isConnected).toBe(false);
  await expect(client.set('/a', '1')).rejects.toMatchObject({
    code: 'ERR_UNREACHABLE',
    effect: 'none',
  });
});

it('close ends a connection attempt that gets no response', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const options = { background: true, connectTimeoutMs: 3_600_000 };
  const client = await connected(`127.0.0.1:${server.address().port}`, options);
  const [socket] = await once(server, 'connection');
  socket.on('error', () => {}).resume();
  await client.close();
  await until(async () => socket.destroyed, 'the socket is closed');
});

it('says how to give a secret only to a client that has none @slow', async () => {
  const node = await startNode({ secret: 'the write secret', readOnlySecret: 'the read secret' });
  onTestFinished(() => node.stop());
  onTestFinished(() => void vi.unstubAllEnvs());
  const deny = async (options = {}) =>
    (await connected(node.address, options)).set('/a', '1').catch(({ message }) => message);
  expect(await deny()).toMatch(/permission denied; .*"secret" option of connect\(\).*SECRET"$/);
  vi.stubEnv('DOOZER_SECRET', 'the write secret');
  expect(await deny()).toMatch(/; DOOZER_SECRET is set, but is not read$/);
  expect(await deny({ secret: 'the read secret' })).not.toMatch(/has no secret/);
});

it('warns of a registration that another cluster has ended, unless its signal has a listener @slow', async () => {
  const warnings = collectWarnings();
  const first = await startNode({ listen: await findFreeAddress() });
  const client = await connected(first.address);
  const register = (service) => client.register(service, { address: '10.0.0.1:80', id: 'a' });
  const signals = [(await register('polled')).lost, (await register('heard')).lost];
  signals[1].addEventListener('abort', () => {});
  await first.stop();
  const second = await startNode({ listen: first.address });
  onTestFinished(() => second.stop());
  await until(async () => signals.every(({ aborted }) => aborted), 'the registrations have ended');
  expect(warnings).toEqual([
    expect.stringMatching(/^polled a is no longer registered: .* connect and register again$/),
  ]);
});
