// A client without permission is rejected before its parameters and its body are parsed.
import { expect, test } from 'vitest';
import { ServedNode } from '../listeners/support/served.ts';
import { openWeb, StreamClient } from '../listeners/support/web.ts';
import { accessFile } from '../rpc/support/accounts.ts';
import { sendRequest } from './support/request.ts';

const secrets = { rw: 'rw-secret', ro: 'ro-secret' };
const bearer = (secret: string) => ({ authorization: `Bearer ${secret}` });
const body = '{"address":"10.0.0.5:80","state":{"toString":1}}';
const writes = [
  'PUT /v1/tree/service/web/a?length=10s',
  'PUT /v1/tree/a?length=never',
  'DELETE /v1/tree/a?unknown',
  'POST /v1/transaction',
  'POST /v1/keys/No%20Name?n=many',
];

test.each([...writes, 'GET /v1/tree/a?revision=x', 'GET /v1/watch?wait=x'])('%s', async (what) => {
  const served = await ServedNode.open({ secrets });
  const sent = /^P/.test(what) ? { body } : {};
  expect((await sendRequest(served, what, sent)).status).toBe(401);
  const reader = await sendRequest(served, what, { ...sent, headers: bearer(secrets.ro) });
  expect(reader.status).toBe(writes.includes(what) ? 403 : 400);
  expect((await sendRequest(served, what, { ...sent, headers: bearer(secrets.rw) })).status).toBe(
    400,
  );
});

test('rejects a write to a forbidden path before granting a lease', async () => {
  const served = await ServedNode.open({ secrets });
  served.node.found();
  served.node.set('/ctl/access/app', accessFile({ read: ['/**'], write: ['/app/**'] }, 'app.x'));
  for (const path of ['/service/web/a', '/other']) {
    const answer = await sendRequest(served, `PUT /v1/tree${path}?length=10s`, {
      body,
      headers: bearer('app.x'),
    });
    expect(answer.status).toBe(403);
  }
  expect(served.node.proposed.filter(({ kind }) => kind === 'grant')).toEqual([]);
});

test('the glob of an event stream is compiled only for an authorized client', async () => {
  const { at } = await openWeb({ secrets });
  for (const [headers, status] of [
    [{}, 401],
    [bearer(secrets.ro), 400],
  ] as const) {
    const stream = new StreamClient(`${at}/$events/a%20b/`, headers);
    await stream.until(() => stream.refused !== null);
    expect(stream.refused).toBe(status);
  }
});
