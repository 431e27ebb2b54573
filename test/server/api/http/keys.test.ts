import { expect, test } from 'vitest';
import { ServedNode } from '../listeners/support/served.ts';
import { sendRequest } from './support/request.ts';

/** Opens a node whose cluster supports unique keys. */
async function open(secrets?: { rw: string; ro: string }): Promise<ServedNode> {
  const served = await ServedNode.open(secrets === undefined ? {} : { secrets });
  served.node.found();
  return served;
}

test('returns keys one per line, or as JSON', async () => {
  const served = await open();
  const one = await sendRequest(served, 'POST /v1/keys/orders');
  expect([one.status, one.headers['content-type']]).toEqual([200, 'text/plain']);
  expect(one.text).toMatch(
    /^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}\n$/,
  );
  const short = await sendRequest(served, 'POST /v1/keys/invoices?form=short&start=10001&n=3');
  expect(short.text).toBe('10001\n10002\n10003\n');
  const headers = { accept: 'application/json' };
  const json = await sendRequest(served, 'POST /v1/keys/invoices?n=2', { headers });
  expect(json.json).toEqual({ keys: [10_004, 10_005] });
  expect((await sendRequest(served, 'POST /v1/keys/orders', { headers })).json.keys).toHaveLength(
    1,
  );
});

test('returns a large batch of keys in full @slow', async () => {
  const served = await open();
  const headers = { accept: 'application/json' };
  const { json } = await sendRequest(served, 'POST /v1/keys/tickets?form=number&n=25001', {
    headers,
  });
  expect(json.keys).toEqual(Array.from({ length: 25_001 }, (_, i) => 1e12 + 1 + i));
  const { text } = await sendRequest(served, 'POST /v1/keys/tickets?n=25000');
  expect(text.trimEnd().split('\n').map(Number)).toEqual(
    Array.from({ length: 25_000 }, (_, i) => 1e12 + 25_002 + i),
  );
});

test.each([
  ['POST /v1/keys/orders?form=number', 'has the form uuid for good'],
  ['POST /v1/keys/orders?form=ulid', '"form" must be one of uuid, number, short, not "ulid"'],
  ['POST /v1/keys/orders?n=0', 'ask for 1 to 1000000'],
  ['POST /v1/keys/orders?n=many', '"n" must be a non-negative integer'],
  ['POST /v1/keys/Orders%2FEU', 'take "orders-eu"'],
  ['POST /v1/keys/orders?count=5', 'expected one of n, form, start, skip'],
])('rejects %s and explains the fix', async (request, words) => {
  const served = await open();
  await sendRequest(served, 'POST /v1/keys/orders');
  const { json, status } = await sendRequest(served, request);
  expect(status).toBe(400);
  expect(json.detail).toContain(words);
});

test('rejects a request body and the GET method', async () => {
  const served = await open();
  const { json } = await sendRequest(served, 'POST /v1/keys/orders', { body: 'n=5' });
  expect(json.detail).toContain('"?n=1000"');
  expect((await sendRequest(served, 'GET /v1/keys/orders')).status).toBe(405);
});

test('rejects a read-only secret and names the required permission', async () => {
  const served = await open({ rw: 'w', ro: 'r' });
  const headers = { authorization: 'Bearer r' };
  const { json, status } = await sendRequest(served, 'POST /v1/keys/orders', { headers });
  expect(status).toBe(403);
  expect(json.detail).toContain('permission to write "/ctl/keys/orders"');
});
