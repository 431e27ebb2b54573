import { expect, test } from 'vitest';
import { toHostName } from '../../../../src/base/index.ts';
import { getHostRefusal } from '../../../../src/server/api/http/index.ts';
import { until } from '../../../support/until.ts';
import { realClock, ServedNode } from '../listeners/support/served.ts';
import { basic } from '../listeners/support/web.ts';
import { sendRequest } from './support/request.ts';

const browsers = {
  origins: ['https://app.example'],
  hosts: ['config.example'],
  webPort: () => 8000,
};

test('accepts only same-origin pages, the web view and configured origins', async () => {
  const served = await ServedNode.open({ browserRules: browsers });
  const get = (origin: string, host = 'localhost:8046') =>
    sendRequest(served, 'GET /v1/tree/', { headers: { origin, host } });
  const own = await get('http://localhost:8046');
  expect([own.status, own.headers['access-control-allow-origin']]).toEqual([200, undefined]);
  for (const origin of ['http://localhost:8000', 'https://app.example']) {
    const { headers, status } = await get(origin);
    expect([status, headers['access-control-allow-origin'], headers.vary]).toEqual([
      ...[200, origin, 'origin'],
    ]);
  }
  for (const origin of [
    'http://localhost',
    'http://evil.example',
    'null',
    'http://app.example',
    '',
  ]) {
    const { headers, json } = await get(origin);
    expect([json.status, json.code], origin).toEqual([403, 'ERR_ACCESS_DENIED']);
    expect(headers['access-control-allow-origin']).toBeUndefined();
  }
});

test('answers a preflight request from an allowed origin with the allowed methods and headers', async () => {
  const served = await ServedNode.open({ browserRules: browsers });
  const preflight = (origin: string) =>
    sendRequest(served, 'OPTIONS /v1/tree/a', {
      headers: { origin, host: 'localhost', 'access-control-request-method': 'PUT' },
    });
  const { headers, status } = await preflight('https://app.example');
  expect(status).toBe(204);
  expect(headers['access-control-allow-methods']).toContain('PUT');
  expect(headers['access-control-allow-headers']).toContain('if-match');
  expect((await preflight('http://evil.example')).status).toBe(403);
});

test('without a secret, accepts only host names that an attacker cannot register', async () => {
  const served = await ServedNode.open({ browserRules: browsers });
  const status = async (host: string) =>
    (await sendRequest(served, 'GET /v1/tree/', { headers: { host } })).status;
  for (const host of [
    ...['127.0.0.1:8046', '[::1]:8046', '[::1]', 'localhost', 'LocalHost.:1', 'a.localhost'],
    ...['Config.Example:80', 'doozer.prod.svc', 'a.internal'],
  ]) {
    expect(await status(host), host).toBe(200);
  }
  for (const host of ['evil.example', 'evil.example:8046', '1.2.3.4.example', 'local.example']) {
    expect(await status(host), host).toBe(403);
  }
});

test.each(['evil', 'evil.:8046', 'Evil.Local:8046', 'doozer.prod.svc.cluster.local.'])(
  'accepts the name %s on loopback only if it is listed',
  async (host) => {
    const served = await ServedNode.open({ browserRules: browsers });
    expect((await sendRequest(served, 'PUT /v1/tree/a', { headers: { host } })).status).toBe(403);
    expect(getHostRefusal(host, { hosts: [toHostName(host)], isOnLoopback: true })).toBeNull();
    expect(getHostRefusal(host, { hosts: [], isOnLoopback: false })).toBeNull();
  },
);

test('accepts a secret as Bearer or Basic, and then any host name', async () => {
  const served = await ServedNode.open({ secrets: { rw: 'w:1', ro: 'r' } });
  served.node.set('/a', 'x');
  const get = async (headers: Record<string, string>) => {
    const answer = await sendRequest(served, 'GET /v1/tree/a', { headers });
    return [answer.status, answer.headers['www-authenticate']?.slice(0, 5)];
  };
  expect(await get({})).toEqual([401, 'Basic']);
  expect(await get({ authorization: 'Bearer r' })).toEqual([200, undefined]);
  expect(await get(basic('w:1'))).toEqual([200, undefined]);
  expect(await get({ ...basic('w:1'), host: 'evil.example' })).toEqual([200, undefined]);
  expect(await get({ authorization: 'Bearer guess' })).toEqual([401, 'Basic']);
  const put = await sendRequest(served, 'PUT /v1/tree/a', { headers: basic('r'), body: 'y' });
  expect(put.json).toMatchObject({ status: 403, code: 'ERR_ACCESS_DENIED' });
});

test('accepts a secret with spaces and non-ASCII characters', async () => {
  const secret = 'zwölf rote Affen';
  const served = await ServedNode.open({ secrets: { rw: secret, ro: 'r' } });
  const bearer = Buffer.from(`Bearer ${secret}`).toString('latin1');
  for (const headers of [{ authorization: bearer }, basic(secret)]) {
    expect((await sendRequest(served, 'GET /v1/tree/', { headers })).status).toBe(200);
  }
});

test('sends an authentication challenge for any host name if the cluster has a secret', async () => {
  const served = await ServedNode.open({ browserRules: browsers, secrets: { rw: 'w', ro: '' } });
  const headers = { host: 'doozer.example:8046', origin: 'https://app.example' };
  // A browser sends no credentials with a preflight request, and with the real request only after a
  // challenge.
  const preflight = await sendRequest(served, 'OPTIONS /v1/tree/a', { headers });
  expect([preflight.status, preflight.headers['access-control-allow-origin']]).toEqual([
    ...[204, headers.origin],
  ]);
  const bare = await sendRequest(served, 'GET /v1/tree/', { headers });
  expect([bare.status, bare.headers['www-authenticate']?.slice(0, 5)]).toEqual([401, 'Basic']);
  expect(
    (await sendRequest(served, 'GET /v1/tree/', { headers: { ...headers, ...basic('w') } })).status,
  ).toBe(200);
});

test('limits concurrent failed authentication attempts from one address', async () => {
  let pending: (() => void)[] | null = [];
  const after = (ms: number, then: () => void) => {
    if (pending === null) return realClock.after(ms, then);
    pending.push(then);
    return { cancel: () => {} };
  };
  const clock = { ...realClock, now: () => 0, after };
  const served = await ServedNode.open({ secrets: { rw: 'w', ro: '' }, clock });
  const headers = { authorization: 'Bearer guess' };
  const statuses: number[] = [];
  for (let i = 0; i < 12; i++) {
    void sendRequest(served, 'GET /v1/tree/', { headers }).then(({ status }) =>
      statuses.push(status),
    );
  }
  await until(() => statuses.length === 4);
  const callbacks = pending;
  pending = null;
  for (const then of callbacks) then();
  await until(() => statuses.length === 12);
  expect(statuses).toEqual([...Array(4).fill(429), ...Array(8).fill(401)]);
});
