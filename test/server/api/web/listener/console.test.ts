// The routes of the web port that the console uses, and their guards.

import { request } from 'node:http';
import { connect } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { z } from 'zod';
import { limits } from '../../../../../src/base/index.ts';
import { del } from '../../../../../src/client/connect/index.ts';
import { until } from '../../../../support/until.ts';
import { TestNodes } from '../../../daemon/support/test-nodes.ts';
import { basic } from '../../listeners/support/web.ts';
import { accessFile } from '../../rpc/support/accounts.ts';

const testNodes = new TestNodes();
afterEach(() => testNodes.end());

const fromConsole = { 'doozer-console': '1' };
const secrets = { rw: 'the-secret', ro: 'read-only' };
const bearer = (secret: string) => ({ ...fromConsole, authorization: `Bearer ${secret}` });

async function start(options = {}) {
  const node = await testNodes.start('0', {
    web: '127.0.0.1:0',
    isWebAddressExplicit: true,
    ...options,
  });
  const client = await testNodes.clientWith({
    addresses: [node.address],
    secret: options.secrets?.rw ?? '',
  });
  const send = (method: string, path: string, headers = {}) =>
    new Promise((resolve, reject) => {
      const sent = request(`http://${node.webAddress}${path}`, { method, headers, agent: false });
      sent.on('error', reject).on('response', async (response) => {
        const text = Buffer.concat(await response.toArray()).toString();
        resolve({ status: response.statusCode, headers: response.headers, text });
      });
      sent.end(method === 'PUT' ? 'body' : undefined);
    });
  const put = async (headers) => (await send('PUT', '/$api/v1/tree/a', headers)).status;
  const get = async (path, headers = {}) => JSON.parse((await send('GET', path, headers)).text);
  return { node, client, send, put, get };
}

test('without --web-edit, the port accepts no write and protects the page itself', async () => {
  const { client, send, put, get } = await start({ secrets });
  expect(await put(bearer(secrets.rw))).toBe(405);
  expect((await send('PUT', '/v1/tree/a', bearer(secrets.rw))).status).toBe(405);
  expect((await send('POST', '/$offer?path=/a', bearer(secrets.rw))).status).toBe(405);
  expect((await get('/$programs?path=/a&revision=1', bearer(secrets.ro))).programs).toEqual([]);
  expect(await client.get('/a')).toBeNull();
  for (const path of ['/', '/$web/main.js', '/$ticket', '/$history?path=/', '/$file?path=/']) {
    const { status, headers } = await send('GET', path, fromConsole);
    expect([status, headers['www-authenticate']]).toEqual([401, expect.stringMatching(/^Basic/)]);
  }
  expect((await get('/$ticket', basic(secrets.rw))).session.isEditable).toBe(false);
});

test('--web-edit needs the web view', async () => {
  await expect(testNodes.start('0', { webEdit: true })).rejects.toThrow('web view is disabled');
});

test('rejects writes from other sites and under unknown host names, and forbids framing', async () => {
  const browsers = { origins: ['https://app.example'], hosts: ['doozer.example'] };
  const { client, send, put } = await start({ webEdit: true, browsers });
  for (const headers of [
    {},
    { ...fromConsole, origin: 'https://app.example' },
    { ...fromConsole, origin: 'null' },
    { ...fromConsole, 'sec-fetch-site': 'same-site' },
    { ...fromConsole, host: 'rebound.example', origin: 'http://rebound.example' },
  ]) {
    expect(await put(headers), JSON.stringify(headers)).toBe(403);
  }
  expect(await client.get('/a')).toBeNull();
  const preflight = await send('OPTIONS', '/$api/v1/tree/a', { origin: 'https://app.example' });
  expect(preflight.headers['access-control-allow-origin']).toBeUndefined();
  expect((await send('GET', '/$history?path=/', { host: 'rebound.example' })).status).toBe(403);
  const { headers } = await send('GET', '/');
  expect(headers['content-security-policy']).toContain("frame-ancestors 'none'");
  const proxied = { host: 'doozer.example', origin: 'https://doozer.example' };
  expect(await put({ ...fromConsole, ...proxied })).toBe(201);
});

test("a write needs the user's own secret, and only the empty page is public", async () => {
  const { send, put } = await start({ webEdit: true, secrets, clusterName: 'confidential' });
  const page = await send('GET', '/');
  expect([page.status, page.text.includes('confidential')]).toEqual([200, false]);
  for (const path of ['/?plain', '/$ticket', '/$file?path=/', '/$change?revision=1'])
    expect((await send('GET', path)).status, path).toBe(401);
  const cached = await send('PUT', '/$api/v1/tree/a', { ...fromConsole, ...basic(secrets.rw) });
  expect([cached.status, cached.headers['www-authenticate']]).toEqual([
    401,
    'Bearer realm="doozer"',
  ]);
  expect(await put(bearer(secrets.ro))).toBe(403);
  expect(await put({ ...bearer(secrets.rw), host: 'any.example' })).toBe(201);
});

test('an offer needs the console, a known host name and a value that could be stored', async () => {
  const { node, send } = await start({ webEdit: true });
  for (const [method, path] of [
    ['POST', '/$offer?path=/a'],
    ['GET', '/$programs?path=/a&revision=1'],
  ]) {
    expect((await send(method, path, fromConsole)).status).toBe(200);
    expect((await send(method, path.replace('/a', 'a'), fromConsole)).status).toBe(400);
    for (const headers of [
      {},
      { ...fromConsole, 'sec-fetch-site': 'same-site' },
      { ...fromConsole, host: 'rebound.example' },
    ])
      expect((await send(method, path, headers)).status, JSON.stringify(headers)).toBe(403);
  }
  const offer = async (length) => {
    const init = { method: 'POST', headers: fromConsole, body: new Uint8Array(length) };
    return (await fetch(`http://${node.webAddress}/$offer?path=/a`, init)).status;
  };
  expect(await offer(limits.valueBytesMax)).toBe(200);
  expect(await offer(limits.valueBytesMax + 1)).toBe(413);
});

test("the programs' answers follow the user's permissions", async () => {
  const { client, node, send, get } = await start({ webEdit: true, secrets });
  await client.set(
    '/ctl/access/app',
    accessFile({ write: ['/shop/workers'], read: ['/shop/workers'] }, 'app.one'),
    -1,
  );
  const revision = await client.set('/shop/workers', '4', -1);
  await client.config('/shop', z.object({ workers: z.number('a private reason') }));
  const list = `/$programs?path=/shop/workers&revision=${revision}`;
  await until(async () => (await get(list, bearer(secrets.ro))).programs.length === 1);
  const offer = (secret, path = '/shop/workers') =>
    send('POST', `/$offer?path=${path}`, bearer(secret));

  expect((await offer(secrets.rw)).text).toContain('a private reason');
  const { text } = await offer('app.one');
  expect(JSON.parse(text).objection).toBe('1 of 1 program rejects it');
  expect(text).not.toContain('a private reason');
  expect((await offer(secrets.ro)).status).toBe(403);
  expect((await offer('app.one', '/shop/other')).status).toBe(403);
  const offerFiles = (files) =>
    fetch(`http://${node.webAddress}/$offer`, {
      method: 'POST',
      headers: bearer('app.one'),
      body: JSON.stringify({ files }),
    });
  const deletion = { path: '/shop/workers', bodyBase64: null };
  expect(await (await offerFiles([deletion])).text()).toContain('1 of 1 program rejects it');
  expect((await offerFiles([deletion, { ...deletion, path: '/shop/other' }])).status).toBe(403);
  for (const files of [null, [null], [{ path: '/shop/workers' }], [{ ...deletion, path: 'a' }]])
    expect((await offerFiles(files)).status).toBe(400);
  expect((await send('GET', list.replace('workers', 'other'), bearer('app.one'))).status).toBe(403);
  expect((await send('GET', list, fromConsole)).status).toBe(401);
});

test('the history is paged, says where it ends, and omits unreadable files @slow', async () => {
  const { client, send, get } = await start({ secrets });
  await client.set('/ctl/access/app', accessFile({ read: ['/d/open'] }, 'app.one'), -1);
  const hidden = await client.set('/d/hidden', 'private', -1);
  await client.set('/dd', 'a sibling with the same prefix', -1);
  const revisions = [];
  for (let i = 0; i <= limits.webPastEvents; i++)
    revisions.unshift(await client.set('/d/open', String(i), -1));
  const app = bearer('app.one');
  const first = await get('/$history?path=/d', app);
  const second = await get(`/$history?path=/d&max=${first.from - 1}`, app);
  expect([first.isOldest, second.isOldest]).toEqual([false, true]);
  expect([...first.entries, ...second.entries].map((each) => each.revision)).toEqual(revisions);
  expect(second.entries).toMatchObject([{ kind: 'created', by: { name: 'operator' } }]);
  const all = await get(`/$history?path=/d&max=${first.from - 1}`, bearer(secrets.rw));
  expect(all.entries.map((each) => each.path)).toEqual(['/d/open', '/d/hidden']);
  expect((await get(`/$history?path=/d&min=${first.to + 1}`, app)).entries).toEqual([]);

  expect(await get(`/$change?revision=${revisions.at(-2)}`, app)).toEqual({
    before: btoa('0'),
    after: btoa('1'),
  });
  expect((await send('GET', `/$change?revision=${hidden}`, app)).status).toBe(410);
  expect((await get('/$file?path=/d/hidden', app)).file).toBeNull();
  expect((await get('/$file?path=/d', app)).below.paths).toEqual(['/d/open']);
  for (const bad of ['/$change', '/$change?revision=-1', '/$history?path=/*', '/$file?path=a'])
    expect((await send('GET', bad, app)).status, bad).toBe(400);
});

test('the routes for many values need a secret, and omit unreadable files @slow', async () => {
  const { client, get, send } = await start({ secrets });
  await client.set('/ctl/access/app', accessFile({ read: ['/d/*n-open'] }, 'app.one'), -1);
  const expectFiltered = async (url: string) => {
    expect((await send('GET', url)).status, url).toBe(401);
    expect((await send('GET', url, bearer(secrets.rw))).text, url).toContain('/d/hidden');
    const { text } = await send('GET', url, bearer('app.one'));
    expect(text.match(/\/d\/[\w-]+/g), url).toEqual(['/d/an-open']);
  };
  await client.set('/d/hidden', 'needle', -1);
  const after = await client.set('/d/an-open', 'needle', -1);
  await expectFiltered('/$previews?path=/d/hidden&path=/d/an-open');
  await expectFiltered('/$search?text=needle');
  await expectFiltered('/$directory?path=/');
  const { revision } = await client.transact({ ifTrue: [del('/d/hidden'), del('/d/an-open')] });
  await expectFiltered(`/$undo?path=/d&revision=${revision}`);
  const { sender } = await get(`/$undo?path=/d&revision=${revision}`, bearer('app.one'));
  await expectFiltered(`/$replaced?path=/d&sender=${sender}&min=${after + 1}&max=${revision}`);
  for (const [url, status] of [
    ['/$previews?path=a', 400],
    ['/$search', 400],
    [`/$search?text=${'x'.repeat(201)}`, 400],
    ['/$search?text=x&after=*', 400],
    ['/$directory?path=/&revision=999999', 410],
    ['/$undo?path=/&revision=9999999999999999', 410],
    [`/$undo?path=/&revision=${revision - 1}`, 410],
  ])
    expect((await send('GET', url, bearer('app.one'))).status, url).toBe(status);
});

test('reads values in bounded pages, and a directory at one revision', async () => {
  const { client, get } = await start();
  await client.set('/d/a', 'x'.repeat(limits.webPageValueBytes), -1);
  await client.set('/d/b', 'old', -1);
  expect((await get('/$previews?path=/d/a&path=/d/b')).answeredCount).toBe(1);
  expect(await get('/$search?text=old&filter=/d/*')).toMatchObject({ matches: [], next: '/d/a' });
  expect(await get('/$search?text=old&after=/d/a')).toMatchObject({
    matches: [{ path: '/d/b' }],
    next: null,
  });
  const { revision, next } = await get('/$directory?path=/d');
  await client.set('/d/b', 'new', -1);
  expect(await get(`/$directory?path=/d&revision=${revision}&after=${next}`)).toMatchObject({
    files: [{ bodyBase64: btoa('old') }],
    next: null,
  });
});

test('serves the longest path, and answers pipelined requests in order', async () => {
  const { node, client, send } = await start();
  const longest = '/'.padEnd(limits.pathBytesMax, 'a');
  for (const route of ['/$file', '/$history'])
    expect((await send('GET', `${route}?path=${longest}`)).status, route).toBe(200);

  for (const name of ['a', 'b']) await client.set(`/${name}`, name, -1);
  const [host, port] = node.webAddress.split(':');
  const socket = connect(Number(port), host);
  const head = (name) => `GET /$file?path=/${name} HTTP/1.1\r\nhost: ${host}\r\n`;
  socket.write(`${head('a')}\r\n${head('b')}connection: close\r\n\r\n`);
  const text = Buffer.concat(await socket.toArray()).toString();
  expect(text.match(/(?<="body":")[^"]+/g).map(atob)).toEqual(['a', 'b']);
});
