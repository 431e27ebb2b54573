import { expect, test } from 'vitest';
import { ServedNode } from '../listeners/support/served.ts';
import { sendRequest } from './support/request.ts';

const weekMs = 7 * 86_400_000;

async function open() {
  const served = await ServedNode.open();
  served.node.found();
  const send = (line: string, options = {}) => sendRequest(served, line, options);
  const transact = (operation) =>
    send('POST /v1/transaction', { body: JSON.stringify({ ifTrue: [operation] }) });
  return { node: served.node, send, transact };
}

test('a PUT with a ttl is one command without a lease, and reads show the time that is left', async () => {
  const { node, send } = await open();
  const { appliedIndex } = node.state;
  const put = (ttl: string) =>
    send(`PUT /v1/tree/seen/1?ttl=${ttl}`, { body: 'x', headers: { 'if-none-match': '*' } });
  expect((await put('7d')).status).toBe(201);
  expect([node.state.appliedIndex, node.state.leases.size]).toEqual([appliedIndex + 1, 0]);
  expect((await put('1s')).status).toBe(412);
  expect((await send('GET /v1/tree/seen/1')).headers['doozer-left-ms']).toBe(`${weekMs}`);
  expect((await send('GET /v1/tree/seen?recursive')).text).toContain(`"leftMs":${weekMs},`);
  await send('PUT /v1/tree/seen/1', { body: 'x' });
  expect((await send('GET /v1/tree/seen/1')).headers['doozer-left-ms']).toBeUndefined();
});

test('a count with a ttl returns the time that is left, also of a counter that was permanent', async () => {
  const { send, transact } = await open();
  await send('PUT /v1/tree/n', { body: '4' });
  const { json } = await transact({ operation: 'count', path: '/n', delta: 1, ttl: '7d' });
  expect(json.results).toMatchObject([{ sum: 5, leftMs: weekMs }]);
});

test('length gives a file with a ttl a lease of its own', async () => {
  const { node, send } = await open();
  for (const query of ['ttl=1m', 'length=1m']) await send(`PUT /v1/tree/a?${query}`, { body: 'x' });
  expect([node.state.expiringFileCount, node.state.leases.size]).toEqual([0, 1]);
});

test.each([
  ['PUT /v1/tree/a?ttl=367d', 'from 1s to 366d'],
  ['PUT /v1/tree/a?ttl=60', 'from 1s to 366d'],
  ['PUT /v1/tree/a?ttl=', 'from 1s to 366d'],
  ['PUT /v1/tree/a?ttl=1m&length=1m', 'only one of'],
  ['PUT /v1/tree/service/web/1?ttl=1m', 'not a valid service instance'],
  [{ operation: 'set', path: '/a', body: '', ttl: 60 }, 'from 1s to 366d'],
  [{ operation: 'create', path: '/a/', body: '', ttl: '1m', lease: 5 }, 'either a ttl or a lease'],
  [{ operation: 'del', path: '/a', ttl: '1m' }, 'unknown field "ttl"'],
])('rejects %j, and writes nothing', async (request, detail) => {
  const { node, send, transact } = await open();
  const { appliedIndex } = node.state;
  const { json, status } = await (typeof request === 'string'
    ? send(request, { body: 'x' })
    : transact(request));
  expect([status, json.detail, node.state.appliedIndex]).toEqual([
    400,
    expect.stringContaining(detail),
    appliedIndex,
  ]);
});
