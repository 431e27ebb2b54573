import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Writable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { parseCatalogQuery } from '../../../src/core/catalog/index.ts';
import { CatalogServer } from '../../../src/io/catalog/index.ts';
import { createTable } from '../../agent/gateway/support/tables.ts';
import { until } from '../../support/until.ts';

/** Serves a table with a fake clock, and at most two requests at once. */
async function open(authorize = () => null) {
  const fixture = createTable({ '/service/web/a': { address: '10.0.0.1:80' } });
  const { clock, table } = fixture;
  const catalog = new CatalogServer(table, clock, 2);
  table.onChange(() => catalog.notifyChange());
  let active = 0;
  const server = createServer((request, response) => {
    const [path = '', text = ''] = (request.url ?? '').split('?');
    const query = parseCatalogQuery('GET', path, text);
    active++;
    void catalog
      .respond({ query, response, authorize, stalenessMs: () => 0 })
      .catch((error) => response.writeHead(error.status).end('{}'))
      .finally(() => active--);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/health/service/web`;
  const get = async (query = '', signal: AbortSignal | null = null) => {
    const response = await fetch(`${url}?${query}`, { signal });
    const index = Number(response.headers.get('x-consul-index'));
    return { status: response.status, index, body: await response.json(), atMs: clock.now() };
  };
  /** Advances the clock until the response arrives. */
  const advanceUntil = async <T>(response: Promise<T>): Promise<T> => {
    let isOver = false;
    void response.finally(() => {
      isOver = true;
    });
    await until(() => clock.advance(200).then(() => isOver), 'the response', 1);
    return response;
  };
  const untilActive = (count: number) => until(() => active === count);
  return { ...fixture, advanceUntil, get, untilActive };
}

test('rejects a query whose permission ends while it is evaluated', async () => {
  let checkCount = 0;
  const { advanceUntil, get } = await open(() => {
    if (checkCount++ === 0) return null;
    throw Object.assign(new Error('denied'), { status: 403 });
  });
  expect((await advanceUntil(get())).status).toBe(403);
});

test('holds a query through unrelated changes until its wait ends', async () => {
  const { advanceUntil, clock, get, set, untilActive } = await open();
  const { index } = await get();
  const blocked = get(`index=${index}&wait=10s`);
  await untilActive(1);
  const startMs = clock.now();
  set('/service/db/a', { address: '10.0.0.2:80' });
  const response = await advanceUntil(blocked);
  expect(response.index).toBe(index);
  expect(response.atMs - startMs).toBeGreaterThanOrEqual(10_000);
});

test('responds when a deleted instance expires, although nothing is written then', async () => {
  const { advanceUntil, clock, get, remove, untilActive } = await open();
  const { index } = await get();
  const blocked = get(`index=${index}&wait=10m`);
  await untilActive(1);
  const startMs = clock.now();
  remove('/service/web/a');
  const response = await advanceUntil(blocked);
  expect(response.body).toEqual([]);
  expect(response.index).toBeGreaterThan(index);
  expect(response.atMs - startMs).toBeGreaterThanOrEqual(limits.serviceLengthMs);
  expect(response.atMs - startMs).toBeLessThan(limits.catalogWaitMsMax);
});

test('rejects requests beyond the limit until a waiting client disconnects', async () => {
  const { get, untilActive } = await open();
  const { index } = await get();
  const clients = new AbortController();
  const blocked = [0, 1].map(() => get(`index=${index}`, clients.signal).catch(() => null));
  await untilActive(2);
  expect((await get()).status).toBe(429);
  clients.abort();
  await Promise.all(blocked);
  await untilActive(0);
  expect((await get()).status).toBe(200);
});

test('disconnects a client that does not read its response', async () => {
  const { clock, table } = createTable({ '/service/web/a': { address: '10.0.0.1:80' } });
  const socket = new Writable({ highWaterMark: 1, write: () => {} });
  const response = Object.assign(socket, { req: { method: 'GET', socket }, writeHead: () => {} });
  const query = parseCatalogQuery('GET', '/v1/health/service/web', '');
  const call = { query, response, authorize: () => null, stalenessMs: () => 0 };
  const responded = new CatalogServer(table, clock).respond(call);
  await until(() => socket.writableNeedDrain);
  await clock.advance(limits.catalogSendTimeoutMs - 1);
  expect(socket.destroyed).toBe(false);
  await clock.advance(1);
  expect(socket.destroyed).toBe(true);
  await responded;
});
