import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { until } from '../../../../support/until.ts';
import { EtcdNode } from '../support.ts';

let node: EtcdNode;
beforeAll(async () => {
  node = await EtcdNode.start({ origins: ['https://app.example'], hosts: ['etcd.example'] });
});
afterAll(() => node.stop());

const open = (path: string, headers = {}, method = 'POST', to = node) =>
  request(`http://${to.address}${path}`, { method, headers, agent: false });

async function send(path: string, body = '', headers = {}, method = 'POST', to = node) {
  const sent = open(path, headers, method, to).end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

const key = (name: string, more = {}) => JSON.stringify({ key: btoa(name), ...more });

test.each(['/v3', '/v3beta', '/v3alpha'])('serves unary calls under %s', async (prefix) => {
  expect((await send(`${prefix}/kv/put`, key(prefix, { value: btoa('v'), retry: 1 }))).status).toBe(
    200,
  );
  const { body, headers } = await send(`${prefix}/kv/range`, key(prefix));
  expect(headers['content-type']).toBe('application/json');
  expect(JSON.parse(body)).toMatchObject({ count: '1', kvs: [{ value: btoa('v'), version: '1' }] });
});

test.each([
  ['POST', '/v3/kv/put', '{}', 400, 3, 'etcdserver: key is not provided'],
  ['POST', '/v3/kv/put', '{"key":', 400, 3, ''],
  ['POST', '/v3/watch', '{"create_request":', 400, 3, 'ends inside a JSON object'],
  ['POST', '/v3/kv/lease/revoke', '{"ID":7}', 404, 5, 'requested lease not found'],
  ['POST', '/v3/nothing', '', 404, 5, 'unknown path /v3/nothing'],
  ['POST', '/v3/maintenance/downgrade', '', 501, 12, 'finish-upgrade'],
  ['GET', '/v3/kv/range', '', 405, 12, 'use POST'],
])('rejects %s %s %s with status %i', async (method, path, body, status, code, reason) => {
  const response = await send(path, body, {}, method);
  const message = expect.stringContaining(reason);
  expect([response.status, JSON.parse(response.body)]).toEqual([
    status,
    { code, error: message, message },
  ]);
});

test.each([{}, { 'transfer-encoding': 'chunked' }])(
  'rejects an oversized body (%j)',
  async (headers) => {
    const body = ' '.repeat(limits.etcdJsonBytesMax + 1);
    const response = await send('/v3/kv/put', body, { connection: 'keep-alive', ...headers });
    expect([response.status, JSON.parse(response.body).error]).toEqual([
      400,
      'etcdserver: request is too large',
    ]);
  },
);

test('runs pipelined requests in order', async () => {
  const post = (path: string, body: string, more = '') =>
    `POST /v3/kv/${path} HTTP/1.1\r\nhost: localhost\r\n${more}content-length: ${body.length}\r\n\r\n${body}`;
  const socket = connect(Number(node.address.split(':')[1]), '127.0.0.1');
  socket.write(
    post('put', key('p', { value: btoa('piped') })) +
      post('range', key('p'), 'connection: close\r\n'),
  );
  expect(await text(socket)).toContain(btoa('piped'));
});

test('answers each message of a streamed body as it arrives', async () => {
  const stream = open('/v3/watch');
  stream.write('{"create_request":');
  stream.write(`${key('w')}}\n`);
  const [response] = await once(stream, 'response');
  const lines = createInterface(response)[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value);
  expect(await next()).toMatchObject({ result: { created: true } });
  await send('/v3/kv/put', key('w'));
  expect(await next()).toMatchObject({ result: { events: [{ kv: { key: btoa('w') } }] } });
  stream.write('{"cancel_request":{}}');
  expect(await next()).toMatchObject({ result: { canceled: true } });
  stream.end('nonsense');
  expect(await next()).toMatchObject({ error: { grpc_code: 3, http_code: 400 } });
});

test('ends a keep-alive stream after its responses, and a watch when its client leaves', async () => {
  const { body } = await send('/v3/lease/keepalive', '{"ID":5}{"ID":6}');
  expect(
    body
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).result.ID),
  ).toEqual(['5', '6']);

  const waits = async () =>
    /^doozer_waits (\d+)/m.exec((await send('/metrics', '', {}, 'GET')).body)?.[1];
  const watch = open('/v3/watch').end(`{"create_request":${key('left')}}`);
  await once(watch, 'response');
  expect(await waits()).toBe('1');
  watch.destroy();
  await until(async () => (await waits()) === '0');
});

test('accepts only configured origins and host names', async () => {
  const status = async (headers: object) => (await send('/v3/kv/range', key('a'), headers)).status;
  expect(await status({ origin: 'https://other.example' })).toBe(403);
  expect(await status({ origin: 'https://app.example' })).toBe(200);
  expect(await status({ host: 'other.example' })).toBe(403);
  // This cluster ignores tokens, so a token proves nothing.
  expect(await status({ host: 'other.example', authorization: 'any' })).toBe(403);
  expect(await status({ host: 'etcd.example:2379' })).toBe(200);
  const preflight = await send('/v3/kv/put', '', { origin: 'https://app.example' }, 'OPTIONS');
  expect([preflight.status, preflight.headers['access-control-allow-methods']]).toEqual([
    204,
    'POST, OPTIONS',
  ]);
});

test('a client with credentials may use any host name', async () => {
  const guarded = await EtcdNode.start({ secret: 'correct horse' });
  const post = (path: string, body: string, headers = {}) =>
    send(path, body, { host: 'other.example', ...headers }, 'POST', guarded);
  const login = await post('/v3/auth/authenticate', '{"name":"root","password":"correct horse"}');
  const { token } = JSON.parse(login.body);
  expect((await post('/v3/kv/put', key('a'))).status).toBe(403);
  expect((await post('/v3/kv/put', key('a'), { authorization: token })).status).toBe(200);
  expect((await post('/v3/kv/put', key('a'), { 'grpc-metadata-token': token })).status).toBe(200);
  expect((await post('/v3/kv/put', key('a'), { authorization: 'wrong' })).status).toBe(401);
  await guarded.stop();
});
