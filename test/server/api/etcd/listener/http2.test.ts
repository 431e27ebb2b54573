// The JSON gateway, the probes and the metrics over HTTP/2.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { EtcdListener } from '../../../../../src/server/api/etcd/listener/index.ts';
import { ConnectionLimiter } from '../../../../../src/server/api/listeners/index.ts';
import { nodeTls, pemFile } from '../../../../support/certificates.ts';
import { until } from '../../../../support/until.ts';
import { realClock } from '../../listeners/support/served.ts';
import { silentLogger } from '../../rpc/support/silent.ts';
import { FakeEtcd } from '../fake-server.ts';
import { EtcdNode, GrpcClient } from '../support.ts';

let node: EtcdNode;
let client: GrpcClient;
beforeAll(async () => {
  node = await EtcdNode.start();
  client = node.grpc();
});
afterAll(() => node.stop());

/** Returns the status and the body. */
async function send(line: string, body = '', headers = {}, { session } = client): Promise<string> {
  const [method, path] = line.split(' ');
  const stream = session.request({ ':method': method, ':path': path, ...headers });
  if (!stream.writableEnded) stream.end(body);
  let result = '';
  stream.on('response', (head) => {
    result = `${head[':status']} `;
  });
  stream.on('data', (chunk) => {
    result += chunk;
  });
  await once(stream, 'end');
  stream.destroy();
  return result;
}

async function metric(series: string): Promise<number> {
  return Number.parseFloat((await send('GET /metrics')).split(`\n${series} `)[1] ?? '0');
}

test('a node is in its own member list as soon as it serves', async () => {
  expect((await client.call('memberList')).members).toHaveLength(1);
});

test.each([
  ['GET /health', '200 {"health":"true","reason":""}'],
  ['HEAD /health', '200 '],
  ['GET /livez?verbose', '200 [+]serializable_read ok\nok\n'],
  [
    'GET /readyz?verbose&exclude=data_corruption&exclude=x',
    '200 [+]linearizable_read ok\n[+]serializable_read ok\nok\n',
  ],
  ['GET /readyz/non_learner', '200 ok\n'],
  ['GET /readyz/x', '404 '],
  ['OPTIONS /v3/kv/put', '204 '],
])('%s', async (line, expected) => {
  expect(await send(line)).toBe(expected);
});

test.each([1, 400_000])('writes and reads %i bytes, with and without a length', async (size) => {
  for (const letter of 'ab') {
    const value = btoa(letter.repeat(size));
    const body = JSON.stringify({ key: 'YQ==', value });
    await send('POST /v3/kv/put', body, letter === 'a' ? { 'content-length': body.length } : {});
    const response = await send('POST /v3/kv/range', '{"key":"YQ=="}');
    expect(JSON.parse(response.slice(4)).kvs[0].value).toBe(value);
  }
});

test.each([
  ['maintenance/defragment', '', {}],
  ['kv/put', '{"key":', {}],
  ['kv/put', '{}', {}],
  ['kv/put', '{}', { origin: 'http://other.example' }],
  ['kv/put', '{}', { 'content-encoding': 'gzip' }],
  ['nothing', '{}', {}],
  ['lease/keepalive', '\ufeff{"ID":1}\r\n {"ID":2}\n', {}],
])('responds to %s with %j as over HTTP/1', async (path, body, headers) => {
  const expected = await node.post(`/v3/${path}`, body, headers);
  expect(await send(`POST /v3/${path}`, body, headers)).toBe(
    `${expected.status} ${await expected.text()}`,
  );
});

test('rejects oversized and invalid bodies, and foreign host names', async () => {
  const body = `{"key":"${'a'.repeat(limits.etcdJsonBytesMax)}"}`;
  for (const headers of [{}, { 'content-length': body.length }])
    expect(await send('POST /v3/kv/put', body, headers, node.grpc())).toMatch(/^400 .*too large/);
  for (const invalid of ['x', '[]', '{"a":'])
    expect(await send('POST /v3/watch', invalid)).toMatch(/^400 /);
  expect(await send('POST /v3/kv/put', '{}', { ':authority': 'example.com' })).toMatch(/^403 /);
});

test('lets a rejected upload finish before it responds, as curl needs', async () => {
  const size = 100_000;
  const headers = { ':method': 'POST', ':path': '/v3/nothing', 'content-length': size };
  const stream = client.session.request(headers).resume();
  const response = once(stream, 'response');
  expect(await Promise.race([response, send('GET /livez')])).toBe('200 ok\n');
  stream.end(Buffer.alloc(size));
  expect((await response)[0][':status']).toBe(404);
});

test('a watch takes further requests, and is counted until it is cancelled', async () => {
  const stream = client.session.request({ ':method': 'POST', ':path': '/v3/watch' });
  const next = async () => JSON.parse((await once(stream, 'data'))[0]).result;
  stream.write('{"create_request":{"key":"dw=="}}\n{"create_');
  expect(await next()).toMatchObject({ created: true });
  stream.write(`request":{"key":"eA=="}${' '.repeat(40_000)}}`);
  expect(await next()).toMatchObject({ watch_id: '1' });
  expect(await metric('etcd_debugging_mvcc_watcher_total')).toBe(2);
  const [{ events }] = await Promise.all([next(), client.put('x', '')]);
  expect(events).toHaveLength(1);
  stream.destroy();
  await until(async () => (await metric('etcd_debugging_mvcc_watch_stream_total')) === 0);
  expect(await metric('etcd_debugging_mvcc_watcher_total')).toBe(0);
  expect(await metric('doozer_client_memory_bytes{stage="requests"}')).toBe(0);
});

test("counts calls and operations under etcd's names", async () => {
  const labels = 'grpc_method="Txn",grpc_service="etcdserverpb.KV",grpc_type="unary"';
  const putCount = await metric('etcd_mvcc_put_total');
  await client.call('txn', { success: ['m1', 'm2'].map((key) => ({ requestPut: { key } })) });
  await client.call('deleteRange', { key: 'm', rangeEnd: 'n' });
  await expect(
    client.call('txn', { success: [{ requestPut: { key: 'm', lease: 9n } }] }),
  ).rejects.toThrow();
  expect((await send('GET /metrics')).split('\n')).toEqual(
    expect.arrayContaining([
      'etcd_server_has_leader 1',
      `etcd_mvcc_put_total ${putCount + 2}`,
      'etcd_mvcc_delete_total 1',
      `grpc_server_started_total{${labels}} 2`,
      `grpc_server_handled_total{grpc_code="OK",${labels}} 1`,
      `grpc_server_handled_total{grpc_code="NotFound",${labels}} 1`,
      `grpc_server_handling_seconds_bucket{${labels},le="+Inf"} 2`,
    ]),
  );
});

test("the manual lists exactly etcd's metrics", async () => {
  const page = readFileSync(
    new URL('../../../../../docs/reference/metrics.md', import.meta.url),
    'utf8',
  );
  const exported = (await send('GET /metrics')).match(/(?<=# HELP )(?:etcd|grpc)_\w+/g);
  expect(exported).not.toBeNull();
  expect(page.match(/(?<=`)(?:etcd|grpc)_\w+/g)).toEqual(exported);
});

test('without a certificate, probes work, metrics need the secret, and calls fail', async () => {
  const secure = await EtcdNode.start({
    secret: 'correct horse',
    tls: nodeTls('node', 'ca', true),
  });
  onTestFinished(() => secure.stop());
  const getStatus = async (line: string, headers = {}) =>
    (await send(line, '', headers, secure.grpc({ caFile: pemFile('ca') }))).slice(0, 3);
  expect(await getStatus('GET /readyz')).toBe('200');
  expect(await getStatus('GET /metrics')).toBe('401');
  expect(await getStatus('GET /metrics', { authorization: 'Bearer correct horse' })).toBe('200');
  expect(await getStatus('POST /v3/maintenance/status')).toBe('403');
});

test('a starting node answers probes while gRPC waits, and is ready only if a read succeeds', async () => {
  const fake = new FakeEtcd();
  fake.node.age = null;
  const listener = new EtcdListener({
    ...{ server: fake.server, clock: realClock, logger: silentLogger, metrics: null },
    limiter: new ConnectionLimiter(),
    endpoints: [
      { address: '127.0.0.1:0', tls: null, servesApi: true, metricsNeedCertificate: false },
    ],
    browserRules: { origins: [], hosts: [], webPort: () => null },
  });
  await listener.start();
  const [caller, prober] = [new GrpcClient(listener.address()), new GrpcClient(listener.address())];
  onTestFinished(() => {
    caller.close();
    prober.close();
    return listener.stop();
  });
  const call = caller.call('healthCheck');
  expect(await send('GET /livez', '', {}, prober)).toBe('200 ok\n');
  expect(await send('GET /readyz?verbose', '', {}, prober)).toContain(
    '503 [-]linearizable_read failed: catching up\n',
  );
  fake.node.age = 0;
  await fake.clock.advance(100);
  expect(await call).toEqual({ status: 'SERVING' });
  fake.node.read = (waiter) => waiter.onFailed(new Error() as never);
  expect(await send('GET /readyz', '', {}, prober)).toBe('503 no quorum\n');
});
