// @slow
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { realClock } from '../listeners/support/served.ts';
import { formatRequest, serveAllPorts } from './support/all-ports.ts';
import { sendRaw, sendRequest } from './support/request.ts';

const mib = 2 ** 20;
const value = 'x'.repeat(200_000);
const jsonPut = (key: string, body = value) =>
  JSON.stringify({ key: btoa(key), value: btoa(body) });
const transaction = (operation: object) => JSON.stringify({ ifTrue: [operation] });
const poll = <T>(read: () => T) => expect.poll(read, { interval: 5 });

/** Checks for stalled clients every `ms`. */
const checkingEvery = (ms: number): typeof realClock => ({
  ...realClock,
  after: (delayMs, then) => realClock.after(delayMs === limits.stallCheckMs ? ms : delayMs, then),
});

function sendWithoutReading({ port }: { port: number }, requests: string) {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write(requests);
  return socket;
}

test.each([
  ['input', 'main', 'PUT /v1/tree/large', value],
  ['input', 'etcd', 'POST /v3/kv/put', jsonPut('a')],
  ['input', 'etcd', 'POST /v3/lease/keepalive', `{"ID":1,"padding":"${value}"}`],
  [
    'requests',
    'main',
    'POST /v1/transaction',
    transaction({ operation: 'set', path: '/a', body: value }),
  ],
  ['requests', 'etcd', 'POST /v3/kv/put', jsonPut('a')],
  ['results', 'web', 'GET /?plain', ''],
  ['results', 'main', 'GET /v1/health/service/web', ''],
  ['responses', 'web', 'GET /$file?path=/large', ''],
  ['responses', 'main', 'GET /v1/tree/large', ''],
  ['responses', 'main', 'GET /v1/tree/large?recursive', ''],
  ['responses', 'main', 'GET /v1/watch?glob=/large&from=1&wait=60s', ''],
  ['responses', 'main', 'POST /v1/keys/a?n=5000', ''],
  ['responses', 'main', 'POST /v1/transaction', transaction({ operation: 'get', path: '/large' })],
  ['responses', 'etcd', 'POST /v3/kv/range', `{"key":"${btoa('large')}"}`],
] as const)(
  'waits for %s, beside health checks, on the %s port: %s',
  async (stage, port, line, body) => {
    const { at, node, pools, server } = await serveAllPorts({ [stage]: 16 * 1024 });
    node.set('/first', '');
    node.set('/large', value);
    await sendRequest(at('etcd'), 'POST /v3/kv/put', { body: jsonPut('large') });
    for (let i = 0; stage === 'results' && i < 20; i++)
      await sendRequest(at('main'), `PUT /v1/tree/service/web/i-${i}?length=1m`, {
        body: `{"address":"127.0.0.1:${i + 1}"}`,
      });
    const other = server.memory.open(null);
    other[stage].charge(mib);
    const responses = [1, 2].map(() => sendRequest(at(port), line, { body }));
    await poll(() => pools[stage].waitingCount).toBe(2);
    const abandoned = sendWithoutReading(at(port), formatRequest(line, body));
    await poll(() => pools[stage].waitingCount).toBe(3);
    abandoned.resetAndDestroy();
    for (const probe of ['/livez', '/metrics'])
      expect((await sendRequest(at('main'), `GET ${probe}`)).status).toBe(200);
    other.close();
    expect((await Promise.all(responses)).map(({ status }) => status)).toEqual([200, 200]);
    // The catalog keeps its table of services for the next request.
    const getTableBytes = () => (line.includes('/health/') ? pools.streams.usedBytes : 0);
    await poll(() => server.memory.usedBytes - getTableBytes()).toBe(0);
  },
);

test('disconnects and logs a client that does not read the web view while memory is short', async () => {
  const { at, log, node, server } = await serveAllPorts({ responses: mib }, checkingEvery(1));
  node.set('/large', 'x'.repeat(mib));
  sendWithoutReading(at('web'), formatRequest('GET /$file?path=/large').repeat(60));
  await poll(() => log.join()).toMatch(/127\.0\.0\.1.*not reading its responses/);
  await poll(() => server.memory.usedBytes).toBe(0);
});

test('disconnects a client that stops in the middle of a body while memory is short', async () => {
  const { at, log, node, pools, server } = await serveAllPorts(
    { input: mib / 2 },
    checkingEvery(1),
  );
  sendWithoutReading(at('main'), formatRequest('PUT /v1/tree/a', value, '', mib));
  await poll(() => pools.input.isFull).toBe(true);
  const other = server.memory.open(null);
  onTestFinished(() => other.close());
  await new Promise<void>((resolve) => other.input.wait(mib, resolve));
  expect(log.join()).toContain('in the middle of a request');
  expect(node.proposed).toEqual([]);
});

test('encodes a large JSON response only as fast as the client reads it', async () => {
  const { at, pools } = await serveAllPorts();
  await sendRequest(at('etcd'), 'POST /v3/kv/put', { body: jsonPut('a') });
  const body = JSON.stringify({ success: Array(100).fill({ request_range: { key: btoa('a') } }) });
  const socket = sendWithoutReading(
    at('etcd'),
    formatRequest('POST /v3/kv/txn', body, 'connection: close\r\n'),
  );
  await poll(() => pools.responses.usedBytes).toBeGreaterThan(0);
  let [receivedBytes, heldBytesMax] = [0, 0];
  for await (const chunk of socket) {
    receivedBytes += chunk.length;
    heldBytesMax = Math.max(heldBytesMax, pools.responses.usedBytes);
  }
  expect(receivedBytes).toBeGreaterThan(25 * mib);
  expect(heldBytesMax).toBeLessThan(2 * mib);
});

test('decodes large JSON bodies that are ready together in separate iterations', async () => {
  // Every decoded put appears to take 100 ms.
  let extraMs = () => 0;
  const clock = { ...realClock, now: () => realClock.now() + extraMs() };
  const { at, node } = await serveAllPorts({}, clock);
  extraMs = () => 100 * node.proposed.length;
  const sockets = [1, 2, 3, 4].map(() =>
    sendWithoutReading(at('etcd'), formatRequest('GET /livez')),
  );
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  for (const socket of sockets)
    socket.write(formatRequest('POST /v3/kv/put', jsonPut('a', 'x'.repeat(10_000))));
  const counts = new Set([0]);
  while (!counts.has(4)) {
    await new Promise(setImmediate);
    counts.add(node.proposed.length);
  }
  expect([...counts]).toEqual([0, 1, 2, 3, 4]);
});

test('responds to every message of a long JSON stream, in order', async () => {
  const { at } = await serveAllPorts();
  const ids = Array.from({ length: 1000 }, (_, i) => `${i + 1}`);
  const body = ids.map((id) => `{"ID":${id}}`.padEnd(100)).join('');
  const response = await sendRequest(at('etcd'), 'POST /v3/lease/keepalive', { body });
  expect(response.text.match(/(?<="ID":")\d+/g)).toEqual(ids);
});

test('stores a body that arrives in many small chunks', async () => {
  const { at } = await serveAllPorts();
  const parts = Array.from({ length: 3000 }, (_, i) => `${1000 + i}`);
  const head =
    'PUT /v1/tree/a HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ntransfer-encoding: chunked';
  await sendRaw(
    at('main'),
    `${head}\r\n\r\n${parts.map((part) => `4\r\n${part}\r\n`).join('')}0\r\n\r\n`,
  );
  expect((await sendRequest(at('main'), 'GET /v1/tree/a')).text).toBe(parts.join(''));
});

test('closes a connection whose pipelined requests have no memory, and serves single ones', async () => {
  const { at, log } = await serveAllPorts({ streams: 1 });
  await text(sendWithoutReading(at('web'), formatRequest('GET /$ticket').repeat(100))).catch(
    String,
  );
  expect(log.filter((line) => line.includes('no memory for its pipelined'))).toHaveLength(1);
  expect((await sendRequest(at('web'), 'GET /$ticket')).status).toBe(200);
});

test.each([
  ['GET /livez HTTP/1.1\r\n\r\n', 400],
  [formatRequest('GET /livez', '', 'expect: nothing\r\n'), 417],
])('counts an invalid request towards the limit on pipelining: %j', async (request, status) => {
  const { at, log } = await serveAllPorts();
  expect(`${await once(sendWithoutReading(at('main'), request), 'data')}`).toContain(
    `HTTP/1.1 ${status}`,
  );
  sendWithoutReading(at('main'), formatRequest('GET /v1/watch') + request.repeat(100));
  await poll(() => log.join()).toContain('pipelined more than');
});
