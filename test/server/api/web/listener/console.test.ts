// The routes of the web port that the console uses, and their guards.

import { request } from 'node:http';
import { connect } from 'node:net';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { limits } from '../../../../../src/base/index.ts';
import { readLatestChanges, readVersions } from '../../../../../src/operations/history/pages.ts';
import { until } from '../../../../support/until.ts';
import { openPageClient } from '../../../../web/page-client.ts';
import { TestNodes } from '../../../daemon/support/test-nodes.ts';
import { basic } from '../../listeners/support/web.ts';
import { accessFile } from '../../rpc/support/accounts.ts';

const testNodes = new TestNodes();
afterEach(() => testNodes.end());

const fromConsole = { 'doozer-console': '1' };
const secrets = { rw: 'the-secret', ro: 'read-only' };
const bearer = (secret: string) => ({ ...fromConsole, authorization: `Bearer ${secret}` });

async function connectPage(node, secret) {
  const { client } = await openPageClient(node.webAddress, bearer(secret));
  onTestFinished(() => client.close());
  return client;
}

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
  expect(await client.get('/a')).toBeNull();
  for (const path of [
    '/',
    '/$web/main.js',
    '/$ticket',
    '/$lock-directories',
    '/$health',
    '/$file?path=/',
  ]) {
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
  expect((await send('GET', '/$health', { host: 'rebound.example' })).status).toBe(403);
  const { headers } = await send('GET', '/');
  expect(headers['content-security-policy']).toContain("frame-ancestors 'none'");
  const proxied = { host: 'doozer.example', origin: 'https://doozer.example' };
  expect(await put({ ...fromConsole, ...proxied })).toBe(201);
});

test("a write needs the user's own secret, and only the empty page is public", async () => {
  const { send, put } = await start({ webEdit: true, secrets, clusterName: 'confidential' });
  const page = await send('GET', '/');
  expect([page.status, page.text.includes('confidential')]).toEqual([200, false]);
  for (const path of ['/?plain', '/$ticket', '/$file?path=/', '/$health'])
    expect((await send('GET', path)).status, path).toBe(401);
  const cached = await send('PUT', '/$api/v1/tree/a', { ...fromConsole, ...basic(secrets.rw) });
  expect([cached.status, cached.headers['www-authenticate']]).toEqual([
    401,
    'Bearer realm="doozer"',
  ]);
  expect(await put(bearer(secrets.ro))).toBe(403);
  expect(await put({ ...bearer(secrets.rw), host: 'any.example' })).toBe(201);
});

test("the programs' answers follow the user's permissions", async () => {
  const { client, node } = await start({ webEdit: true, secrets });
  await client.set(
    '/ctl/access/app',
    accessFile({ write: ['/shop/workers'], read: ['/shop/workers'] }, 'app.one'),
  );
  const revision = await client.set('/shop/workers', '4');
  await client.config('/shop', z.object({ workers: z.number('a private reason') }));
  const offer = async (secret, path = '/shop/workers') =>
    (await connectPage(node, secret)).admin.surveyConfig({
      files: [{ path, body: null }],
      isOffer: true,
      revision,
      waitMs: 30_000,
    });
  await until(async () => (await offer(secrets.rw)).programs.length === 1);
  expect((await offer(secrets.rw)).programs[0].problem).toContain('a private reason');
  expect((await offer('app.one')).programs).toMatchObject([{ verdict: 'rejects', problem: null }]);
  await expect(offer(secrets.ro)).rejects.toThrow('permission denied');
  await expect(offer('app.one', '/shop/other')).rejects.toThrow('permission denied');
});

test('the history is paged, says where it ends, and omits unreadable files @slow', async () => {
  const { client, get, node } = await start({ secrets });
  await client.set('/ctl/access/app', accessFile({ read: ['/d/open'] }, 'app.one'));
  const hidden = await client.set('/d/hidden', 'private');
  await client.set('/dd', 'a sibling with the same prefix');
  const revisions = [];
  for (let i = 0; i <= limits.webPastEvents; i++)
    revisions.unshift(await client.set('/d/open', String(i)));
  const app = bearer('app.one');
  const [page, operator] = [
    await connectPage(node, 'app.one'),
    await connectPage(node, secrets.rw),
  ];
  const read = (range, reader = page) =>
    readLatestChanges(reader, '/d', range, limits.webPastEvents);
  const first = await read({});
  const second = await read({ max: first.from - 1 });
  expect([first.isOldest, second.isOldest]).toEqual([false, true]);
  expect([...first.entries, ...second.entries].map((each) => each.revision)).toEqual(revisions);
  expect(second.entries).toMatchObject([{ kind: 'created', by: { name: 'operator' } }]);
  const all = await read({ max: first.from - 1 }, operator);
  expect(all.entries.map((each) => each.path)).toEqual(['/d/open', '/d/hidden']);
  expect((await read({ min: first.to + 1 })).entries).toEqual([]);

  const { before, after } = await readVersions(page, '/d/open', revisions.at(-2));
  expect([...before, ...after]).toEqual([...Buffer.from('01')]);
  await expect(readVersions(page, '/d/hidden', hidden)).rejects.toThrow('permission denied');
  expect((await get('/$file?path=/d/hidden', app)).file).toBeNull();
  expect((await get('/$file?path=/d', app)).below.paths).toEqual(['/d/open']);
});

test('the routes for many values need a secret, and omit unreadable files @slow', async () => {
  const { client, send } = await start({ secrets });
  await client.set('/ctl/access/app', accessFile({ read: ['/d/*n-open'] }, 'app.one'));
  const expectFiltered = async (url: string) => {
    expect((await send('GET', url)).status, url).toBe(401);
    expect((await send('GET', url, bearer(secrets.rw))).text, url).toContain('/d/hidden');
    const { text } = await send('GET', url, bearer('app.one'));
    expect(text.match(/\/d\/[\w-]+/g), url).toEqual(['/d/an-open']);
  };
  await client.set('/d/hidden', 'needle');
  await client.set('/d/an-open', 'needle');
  await expectFiltered('/$previews?path=/d/hidden&path=/d/an-open');
  await expectFiltered('/$search?text=needle');
  await expectFiltered('/$directory?path=/');

  for (const [url, status] of [
    ['/$previews?path=a', 400],
    ['/$search', 400],
    [`/$search?text=${'x'.repeat(201)}`, 400],
    ['/$search?text=x&after=*', 400],
    ['/$directory?path=/&revision=999999', 410],
  ])
    expect((await send('GET', url, bearer('app.one'))).status, url).toBe(status);
});

test('reads values in bounded pages, and a directory at one revision', async () => {
  const { client, get } = await start();
  await client.set('/d/a', 'x'.repeat(limits.webPageValueBytes));
  await client.set('/d/b', 'old');
  expect((await get('/$previews?path=/d/a&path=/d/b')).answeredCount).toBe(1);
  expect(await get('/$search?text=old&filter=/d/*')).toMatchObject({ matches: [], next: '/d/a' });
  expect(await get('/$search?text=old&after=/d/a')).toMatchObject({
    matches: [{ path: '/d/b' }],
    next: null,
  });
  const { revision, next } = await get('/$directory?path=/d');
  await client.set('/d/b', 'new');
  expect(await get(`/$directory?path=/d&revision=${revision}&after=${next}`)).toMatchObject({
    files: [{ bodyBase64: btoa('old') }],
    next: null,
  });
});

test('serves the longest path, and answers pipelined requests in order', async () => {
  const { node, client, send } = await start();
  const longest = '/'.padEnd(limits.pathBytesMax, 'a');
  for (const route of ['/$file', '/$directory'])
    expect((await send('GET', `${route}?path=${longest}`)).status, route).toBe(200);

  for (const name of ['a', 'b']) await client.set(`/${name}`, name);
  const [host, port] = node.webAddress.split(':');
  const socket = connect(Number(port), host);
  const head = (name) => `GET /$file?path=/${name} HTTP/1.1\r\nhost: ${host}\r\n`;
  socket.write(`${head('a')}\r\n${head('b')}connection: close\r\n\r\n`);
  const text = Buffer.concat(await socket.toArray()).toString();
  expect(text.match(/(?<="body":")[^"]+/g).map(atob)).toEqual(['a', 'b']);
});
