import { expect, test } from 'vitest';
import { leaseKey } from '../../../../src/core/tree/index.ts';
import { ServedNode } from '../listeners/support/served.ts';
import { sendRequest } from './support/request.ts';

test('?length gives the file its own lease, and repeating the request only renews it', async () => {
  const served = await ServedNode.open();
  const { node } = served;
  node.found();
  const put = async (body: string, length: string, headers = {}) => {
    const { json, status } = await sendRequest(served, `PUT /v1/tree/svc?length=${length}`, {
      body,
      headers,
    });
    return [status, json.revision ?? json.code];
  };
  const lease = () => node.state.files.get('/svc' as never)?.lease as never;
  expect(await put('up', '10s')).toEqual([201, 1]);
  const first = lease();
  expect(node.state.leases.get(leaseKey(first))?.lengthMs).toBe(10_000);
  const { appliedIndex } = node.state;
  expect(await put('up', '10s')).toEqual([200, 1]);
  expect(node.kept).toEqual([first]);
  expect(node.state.appliedIndex).toBe(appliedIndex);
  // A different body is written under the same lease. A different length needs a new lease.
  expect(await put('busy', '10s')).toEqual([200, 2]);
  expect(lease()).toBe(first);
  expect(await put('busy', '20s')).toEqual([200, 3]);
  expect(lease()).not.toBe(first);
  // The file can be used as a lock: only the client that has the ETag can renew its lease.
  expect(await put('busy', '20s', { 'if-none-match': '*' })).toEqual([412, 3]);
  expect(await put('busy', '20s', { 'if-match': '"3"' })).toEqual([200, 3]);
  const count = node.state.leases.size;
  expect(await put('x', '0s')).toEqual([400, 'ERR_BAD_ARGUMENT']);
  expect(node.state.leases.size).toBe(count);
});

test('does not renew a lease shared with other files, and revokes an unused lease', async () => {
  const served = await ServedNode.open();
  const { node } = served;
  node.found();
  const granted = node.apply({ kind: 'grant', lengthMs: 10_000, window: 0 });
  if (granted.kind !== 'granted') throw new Error('the lease was not granted');
  const { lease } = granted;
  const body = Buffer.from('x');
  for (const path of ['/a', '/b'] as never[])
    node.apply({ kind: 'set', path, body, guard: -1, lease });
  expect((await sendRequest(served, 'PUT /v1/tree/a?length=10s', { body })).status).toBe(200);
  expect(node.kept).toEqual([]);
  const count = node.state.leases.size;
  expect((await sendRequest(served, 'PUT /v1/tree/a/b?length=10s', { body })).status).toBe(409);
  expect(node.state.leases.size).toBe(count);
});

test.each(['10', '10S', ' 10s ', '0s', '500ms', '1e3s', 'P1D', '-5s', '25h', '"10s"', ''])(
  'rejects the length %j and shows a valid example',
  async (length) => {
    const served = await ServedNode.open();
    served.node.found();
    const query = encodeURIComponent(length);
    const { json } = await sendRequest(served, `PUT /v1/tree/a?length=${query}`, { body: 'x' });
    expect(json.detail).toBe(
      `"length" must be a duration from 1s to 86400s, such as 30s, not "${length}"`,
    );
  },
);

test('revokes the lease when its file is deleted or rewritten with a different length or none', async () => {
  const served = await ServedNode.open();
  const { node } = served;
  node.found();
  const put = (query: string) => sendRequest(served, `PUT /v1/tree/${query}`, { body: 'x' });
  for (const query of ['a?length=24h', 'b?length=24h', 'c?length=24h']) await put(query);
  await sendRequest(served, 'DELETE /v1/tree/a');
  await put('b');
  await put('c?length=10s');
  const left = [...node.state.leases.entries()].map(([, { lengthMs }]) => lengthMs);
  expect(left).toEqual([10_000]);
});

test('rewrites the file instead of renewing a lease from an earlier epoch', async () => {
  const served = await ServedNode.open();
  const { node } = served;
  node.found();
  const put = async () =>
    (await sendRequest(served, 'PUT /v1/tree/a?length=10s', { body: 'x' })).json;
  const lease = () => node.state.files.get('/a' as never)?.lease;
  const { revision } = await put();
  const first = lease();
  node.leftMs = () => 9000;
  expect(await put()).toMatchObject({ revision: revision + 1 });
  expect(lease()).not.toBe(first);
});

test.each([
  ['service/web/i-7', '{"address":"10.0.0.5:80"}', null],
  ['service/web/i-7.weight', '0', null],
  ['service/web/i-7', '10.0.0.5:80', 'it is not valid JSON, such as {"address":"10.0.0.5:8080"}'],
  ['service/web/i-7', '{"address":"http://web/"}', 'must be an IP address and a port'],
  [
    'service/Web/i-7',
    '{"address":"10.0.0.5:80"}',
    '"Web" is not a valid name: it may contain only',
  ],
  ['service/web/i-7.weight', 'less', 'the weight must be from 0 to 1000'],
  ['service/web', '{"address":"10.0.0.5:80"}', 'the path must be /service/NAME/INSTANCE'],
  ['service/web/i/7', '{"address":"10.0.0.5:80"}', 'the path must be /service/NAME/INSTANCE'],
])('validates a service instance at %s with body %s: %s', async (path, body, reason) => {
  const served = await ServedNode.open();
  served.node.found();
  const { json, status } = await sendRequest(served, `PUT /v1/tree/${path}?length=10s`, { body });
  expect(status).toBe(reason === null ? 201 : 400);
  if (reason !== null) expect(json.detail).toContain(reason);
  // Without `?length`, the file is not validated as a service instance.
  expect((await sendRequest(served, `PUT /v1/tree/${path}`, { body })).status).toBeLessThan(300);
});
