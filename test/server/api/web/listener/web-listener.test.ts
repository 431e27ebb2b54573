import { expect, test } from 'vitest';
import { escapeHtml } from '../../../../../src/server/api/web/listener/plain-page.ts';
import { basic, openWeb } from '../../listeners/support/web.ts';
import { noQuorum } from '../../rpc/support/fake-node.ts';

test('the plain page shows the title, names, cluster, node, members and revision', async () => {
  const { served, at } = await openWeb();
  served.node.set('/svc/web/1', 'up');
  served.node.set('/top', 'x');
  const response = await fetch(`${at}/?plain`);
  const html = await response.text();
  expect(response.status).toBe(200);
  expect(html).toContain('<title>test / doozer viewer</title>');
  expect(html).toContain('<a href="./svc/?plain">svc/</a>');
  expect(html).toContain('<td>top</td>');
  for (const fact of ['AAAABBBBCCCCDDDD', '127.0.0.1:8047', 'voter, leader', 'revision 2']) {
    expect(html).toContain(fact);
  }
  const below = await (await fetch(`${at}/svc/web/?plain`)).text();
  expect(below).toContain('<title>test /svc/web/ doozer viewer</title>');
  expect(below).toContain('<a href="/svc/?plain">svc</a>/<a href="/svc/web/?plain">web</a>/');
  const file = await (await fetch(`${at}/svc/web/1/?plain`)).text();
  expect(file).toContain('<td>1</td><td class="n">2 bytes</td>');
  // As in doozerd, a missing directory also has a page.
  expect(await (await fetch(`${at}/none/?plain`)).text()).toContain('No entries.');
});

test('pages with data fail until the node allows local reads', async () => {
  const { served, at } = await openWeb();
  served.node.localReadError = noQuorum;
  for (const path of ['/?plain', '/$file?path=/a'])
    expect((await fetch(`${at}${path}`)).status, path).toBe(503);
});

test('the plain page has no external resources or scripts', async () => {
  const { at } = await openWeb();
  const response = await fetch(`${at}/?plain`);
  const html = await response.text();
  expect(response.headers.get('content-security-policy')).toMatch(
    /^default-src 'none'; style-src 'sha256-[A-Za-z0-9+/=]+';/,
  );
  expect(html).not.toMatch(/<script|<img|<link|src=|https?:|@import|url\(/i);
});

test('escapes paths and names', async () => {
  const { at } = await openWeb();
  const html = await (await fetch(`${at}/%3Cscript%3Ealert(1)%3C/script%3E'%22/?plain`)).text();
  expect(html).not.toContain('<script');
  expect(html).toContain('&lt;script&gt;alert(1)');
  expect(await (await fetch(`${at}/%zz/?plain`)).text()).toContain('%zz');
  expect(escapeHtml(`<a href="x" title='y'>&`)).toBe(
    '&lt;a href=&quot;x&quot; title=&#39;y&#39;&gt;&amp;',
  );
});

test('truncates a directory at 1,000 names and says so', async () => {
  const { served, at } = await openWeb();
  for (let i = 0; i < 1001; i++) served.node.set(`/n/${i}`, '');
  const html = await (await fetch(`${at}/n/?plain`)).text();
  expect(html.match(/ bytes<\/td>/g)).toHaveLength(1000);
  expect(html).toContain('Only the first 1000 names are listed.');
});

test('responds with 404 to other paths and 405 to other methods, and serves health checks', async () => {
  const { served, at } = await openWeb();
  const missing = await fetch(`${at}/a`);
  expect([missing.status, await missing.text()]).toEqual([404, '']);
  expect((await fetch(`${at}/`, { method: 'POST', body: 'x' })).status).toBe(405);
  const head = await fetch(`${at}/`, { method: 'HEAD' });
  expect([head.status, await head.text()]).toEqual([200, '']);
  expect((await fetch(`${at}/livez`)).status).toBe(200);
  expect((await fetch(`${at}/readyz`)).status).toBe(200);
  served.node.leader = null;
  expect((await fetch(`${at}/readyz`)).status).toBe(503);
});

test('requires authentication if a secret is set, and accepts either secret', async () => {
  for (const secrets of [
    { rw: 'w:1', ro: '' },
    { rw: 'w:1', ro: 'r' },
  ]) {
    const { served, at } = await openWeb({ secrets });
    served.node.set('/hidden', 'x');
    const get = (password: string) => {
      return fetch(`${at}/?plain`, { headers: basic(password) });
    };
    const response = await fetch(`${at}/`);
    expect(response.status).toBe(401);
    expect(response.headers.get('www-authenticate')).toBe('Basic realm="doozer", charset="UTF-8"');
    expect(await response.text()).toMatch(/^Authentication required/);
    const wrong = await get('guess');
    expect([wrong.status, await wrong.text()]).toEqual([
      401,
      expect.stringMatching(/^Authentication required/),
    ]);
    expect(await (await get('w:1')).text()).toContain('<td>hidden</td>');
    if (secrets.ro !== '') expect(await (await get('r')).text()).toContain('<td>hidden</td>');
    expect((await fetch(`${at}/livez`)).status).toBe(200);
  }
});

test('limits concurrent failed authentication attempts from one address', async () => {
  const { at } = await openWeb({ secrets: { rw: 'w', ro: '' } });
  const headers = basic('guess');
  const requests = Array.from({ length: 12 }, () => fetch(`${at}/`, { headers }));
  const statuses = (await Promise.all(requests)).map(({ status }) => status);
  // On a slow machine, the first request may complete before the last one arrives.
  expect(statuses.filter((status) => status === 401).length).toBeGreaterThanOrEqual(8);
  expect(new Set(statuses)).toEqual(new Set([401, 429]));
});
