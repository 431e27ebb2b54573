import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { probePort } from '../../../../src/agent/gateway/probe-port.ts';
import { InstancePool } from '../../../../src/agent/gateway/proxy/instance-pool.ts';
import { proxyTimeouts } from '../../../../src/agent/gateway/proxy/times.ts';
import { noBytes } from '../../../../src/base/index.ts';
import { until } from '../../../support/until.ts';
import { createTable, createWalkedFile } from '../support/tables.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

type ProbeResult = Awaited<ReturnType<typeof probePort>>;

const by = { name: '', address: '127.0.0.1', time: 1000 };

/**
 * Starts a proxy with a real table, in which `web/a` responds only to `/quick`. The test supplies the
 * result of each probe. By default the pause after a probe outlasts the test.
 */
async function startFailover(
  fields: object = {},
  connectMs = 600_000,
  overdueMs = 600_000,
  waitMs = 600_000,
) {
  const probes: ((result: ProbeResult) => void)[] = [];
  const probe = () => new Promise<ProbeResult>((resolve) => probes.push(resolve));
  const { table } = createTable({});
  const timeouts = { connectMs, overdueMs, stopMs: 0, waitMs };
  const { port } = await startProxy({ directory: table, probePort: probe, timeouts });
  const held: ServerResponse[] = [];
  const old = await instance(({ url }, response) => {
    if (url === '/quick') response.end('old');
    else held.push(response);
  });
  const received: string[] = [];
  const next = await instance(({ method = '' }, response) => {
    received.push(method);
    response.end('new');
  });
  const file = (id: string, at: number, more: object = {}) => ({
    ...createWalkedFile(`/service/web/${id}`, { address: `127.0.0.1:${at}`, ...fields, ...more }),
    by,
  });
  const set = (...given: Parameters<typeof file>) =>
    table.applyServices({ ...file(...given), kind: 'set', previous: null });
  const remove = (author: typeof by | null) =>
    table.applyServices({
      ...file('a', 0),
      kind: 'delete',
      previous: null,
      body: noBytes,
      by: author,
    });
  set('a', old.port);
  return {
    port,
    old,
    held,
    received,
    probes,
    table,
    drain: () => set('a', old.port, { state: 'draining' }),
    expire: () => remove(null),
    deregister: () => remove(by),
    /** Repeats the first registration as a cluster that records no authors reports it. */
    forgetAuthor: () =>
      table.applyServices({ ...file('a', old.port), kind: 'set', previous: null, by: null }),
    addSuccessor: (id = 'b', more: object = {}) => set(id, next.port, more),
    reload: (id: string) => table.applyServices({ kind: 'all', files: [file(id, next.port)] }),
    /** Resolves when the old instance has the request. */
    send: async (method = 'GET') => {
      const count = held.length;
      const response = sendRequest(port, 'web.localhost', { method });
      await until(() => held.length > count);
      return { response };
    },
    endProbe: async (result: ProbeResult) => {
      await until(() => probes.length > 0);
      probes.shift()?.(result);
      await nextIteration();
    },
  };
}

type Failover = Awaited<ReturnType<typeof startFailover>>;
type Case = readonly [title: string, fields: object, leave: (failover: Failover) => unknown];

const single = { single: true };

// biome-ignore format: one table row per line.
const losses: readonly Case[] = [
  ['its lease expires', {}, (f) => [f.expire(), f.addSuccessor()]],
  ['its lease expires beside another instance', {}, (f) => [f.addSuccessor(), f.expire()]],
  ['its id moves to another address', {}, (f) => f.addSuccessor('a')],
  ['a reloaded table has its id at another address', {}, (f) => f.reload('a')],
  ['a standby takes over', single, (f) => [f.expire(), f.addSuccessor('a')]],
  ['a standby takes over during a drain', single, (f) => [f.drain(), f.expire(), f.addSuccessor('a')]],
  ['an operator ends its lock', single, (f) => [f.deregister(), f.addSuccessor('a')]],
];

it.each(losses)('gives up an instance after one missed probe if %s', async (_, fields, leave) => {
  const failover = await startFailover(fields);
  await sendRequest(failover.port, 'web.localhost', { path: '/quick' });
  const [pooled, fresh] = [await failover.send(), await failover.send()];
  const post = await failover.send('POST');
  leave(failover);
  await failover.endProbe('silent');
  expect((await pooled.response).body).toBe('new');
  expect((await fresh.response).body).toBe('new');
  expect(await post.response).toMatchObject({
    status: 502,
    body: expect.stringContaining('may have processed'),
  });
  expect(failover.received).toEqual(['GET', 'GET']);
});

// biome-ignore format: one table row per line.
const departures: readonly Case[] = [
  ['it drains', {}, (f) => [f.drain(), f.deregister(), f.addSuccessor()]],
  ['it drains and its lease expires', {}, (f) => [f.drain(), f.expire(), f.addSuccessor()]],
  ['it drains and its id moves', {}, (f) => [f.drain(), f.addSuccessor('a')]],
  ['a client deletes it', {}, (f) => [f.deregister(), f.addSuccessor()]],
  ['a cluster without authors deletes it', {}, (f) => [f.forgetAuthor(), f.expire(), f.addSuccessor()]],
  ['a reloaded table lacks it', {}, (f) => f.reload('b')],
  ['it is lost and has no successor', single, (f) => f.expire()],
  ['it is lost and its successor is failing', single, (f) => [f.expire(), f.addSuccessor('a', { state: 'failing' })]],
];

it.each(departures)('lets an instance miss a probe if %s', async (_, fields, leave) => {
  const failover = await startFailover(fields);
  const { response } = await failover.send('POST');
  leave(failover);
  await failover.endProbe('silent');
  failover.held[0]?.end('old');
  expect((await response).body).toBe('old');
});

it('pauses the probes of a responsive instance while it is registered as draining', async () => {
  const failover = await startFailover({}, 500);
  const { response } = await failover.send('POST');
  failover.drain();
  await failover.endProbe('open');
  const lookup = vi.spyOn(failover.table, 'instances');
  await until(() => lookup.mock.calls.length > 0 || failover.probes.length > 0);
  expect(failover.probes).toEqual([]);
  failover.expire();
  for (let i = 0; i < 3; i++) await failover.endProbe('silent');
  expect((await response).status).toBe(502);
});

it.each([
  ['waits for the successor of a singleton that has drained', single, 200],
  ['does not wait longer for another service that has drained', {}, 503],
])('%s', async (_, fields, status) => {
  const failover = await startFailover(fields, 600_000, 600_000, 300);
  await sendRequest(failover.port, 'web.localhost', { path: '/quick' });
  failover.drain();
  failover.deregister();
  const response = sendRequest(failover.port, 'web.localhost', { method: 'POST' });
  // This request starts later, so its 503 shows that the ordinary wait has passed.
  expect((await sendRequest(failover.port, 'other.localhost')).status).toBe(503);
  if (status === 503) await response;
  failover.addSuccessor();
  expect((await response).status).toBe(status);
});

it('retries without another probe when the successor becomes healthy', async () => {
  const failover = await startFailover(single);
  const { response } = await failover.send();
  failover.expire();
  await failover.endProbe('silent');
  failover.addSuccessor('a');
  expect((await response).body).toBe('new');
});

it.each(['open', 'closed'] as const)(
  'lets a lost instance finish after a probe has found its port %s',
  async (result) => {
    const failover = await startFailover({}, 500);
    const { response } = await failover.send('POST');
    failover.expire();
    failover.addSuccessor();
    await failover.endProbe(result);
    await failover.endProbe('silent');
    failover.held[0]?.end('old');
    expect((await response).body).toBe('old');
  },
);

it('closes the upgraded connections of a lost instance', async () => {
  const failover = await startFailover(single);
  const headers = 'Connection: Upgrade\r\nUpgrade: echo\r\n\r\n';
  failover.old.server.on('upgrade', (_, socket) => {
    onTestFinished(() => void socket.destroy());
    socket.on('error', () => {}).write(`HTTP/1.1 101 Switching Protocols\r\n${headers}`);
  });
  const client = connect(failover.port, '127.0.0.1').on('error', () => {});
  client.write(`GET / HTTP/1.1\r\nHost: web.localhost\r\n${headers}`);
  expect(String(await once(client, 'data'))).toContain(' 101 ');
  failover.expire();
  failover.addSuccessor('a');
  await failover.endProbe('silent');
  await until(() => client.destroyed);
});

it('retries an overdue request elsewhere if its registered instance ignores two probes', async () => {
  const failover = await startFailover({}, 600_000, 1);
  const { response } = await failover.send();
  failover.addSuccessor();
  await failover.endProbe('silent');
  expect(failover.received).toEqual([]);
  await failover.endProbe('silent');
  expect((await response).body).toBe('new');
});

it.each([
  ['the instance answers the second probe', 'GET', 'open', true],
  ['it cannot be retried', 'POST', 'silent', true],
  ['there is no other instance', 'GET', 'silent', false],
] as const)(
  'leaves an overdue request with its instance if %s',
  async (_, method, second, hasOther) => {
    const failover = await startFailover({}, 600_000, 1);
    const { response } = await failover.send(method);
    if (hasOther) failover.addSuccessor();
    await failover.endProbe('silent');
    await failover.endProbe(second);
    failover.held[0]?.end('old');
    expect((await response).body).toBe('old');
  },
);

it('abandons a connection attempt when its instance leaves', async () => {
  const { port } = await instance(() => {});
  const pool = new InstancePool('127.0.0.1', port, proxyTimeouts());
  const { socket } = pool.acquire('new');
  onTestFinished(() => void socket.destroy());
  pool.close();
  expect(socket.errored?.message).toBe('the instance has left');
});
