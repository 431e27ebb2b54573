// @slow
// The web port as browsers and legacy dashboards see it, without running any page scripts.

import { connect } from 'node:net';
import { gunzipSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { path } from '../../../../../src/core/paths/index.ts';
import { Assets } from '../../../../../src/server/api/web/listener/assets.ts';
import { TicketStore } from '../../../../../src/server/api/web/listener/ticket-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { until } from '../../../../support/until.ts';
import { fetchReport } from '../../../../web/page-client.ts';
import { nextAccepted, upgradeTo } from '../../listeners/support/raw.ts';
import { ServedNode } from '../../listeners/support/served.ts';
import { basic, openWeb, StreamClient } from '../../listeners/support/web.ts';
import { accessFile } from '../../rpc/support/accounts.ts';

const ticketFrom = async (at: string, headers: Record<string, string> = {}): Promise<string> => {
  const response = await fetch(`${at}/$ticket`, { headers });
  return ((await response.json()) as { ticket: string }).ticket;
};

test('survives a client that resets its connection during the delay after a wrong secret', async () => {
  const { served, web } = await openWeb({ secrets: { rw: 'secret', ro: '' } });
  const judged = new Promise<void>((resolve) => {
    const authenticate = served.server.authenticate.bind(served.server);
    vi.spyOn(served.server, 'authenticate').mockImplementation((...secret) => {
      resolve();
      return authenticate(...secret);
    });
  });
  const accepted = nextAccepted();
  const [host, port] = web.address().split(':');
  const client = connect({ host, port: Number(port) });
  client.write(upgradeTo('/$live', 'websocket', 'authorization: Bearer wrong\r\n'));
  const socket = await accepted;
  // `once` from node:events would also listen for the error.
  const closed = new Promise((resolve) => socket.once('close', resolve));
  await judged;
  // An unhandled socket error would crash the process.
  client.resetAndDestroy();
  await closed;
  expect(socket.errored).toMatchObject({ code: 'ECONNRESET' });
});

test('loads all resources from this node, and escapes scripts in the path', async () => {
  const { at } = await openWeb();
  for (const urlPath of [
    '/',
    '/svc/web/',
    '/$cluster',
    "/%3Cscript%3Ealert(1)%3C/script%3E'%22/",
  ]) {
    const response = await fetch(at + urlPath);
    const html = await response.text();
    expect(response.status).toBe(200);
    const policy = response.headers.get('content-security-policy') ?? '';
    expect(policy).toMatch(/^default-src 'none'; script-src 'self'; style-src 'self';/);
    expect(policy).not.toMatch(/unsafe|https?:|\*/);
    expect(html).not.toContain('<script>');
    expect(html.match(/<script/g)).toHaveLength(1);
    for (const [, target] of html.matchAll(/(?:src|href)="([^"]*)"/g)) {
      expect(target).toMatch(/^(\/\$web\/|\?plain)/);
      if (target?.startsWith('/')) expect((await fetch(at + target)).status).toBe(200);
    }
  }
  expect((await fetch(`${at}/$web/../web.ts`)).status).toBe(404);
  expect((await fetch(`${at}/$web/none.js`)).status).toBe(404);
});

test('the page is under 75 KB compressed, and its assets are cacheable', async () => {
  const { at } = await openWeb();
  const assets = new Assets();
  let bytes = (await (await fetch(`${at}/`)).text()).length;
  const startupNames = new Set(['main.js', 'main.css', 'icon.svg']);
  for (const name of startupNames) {
    const asset = assets.get(name);
    if (asset === null) throw new Error(`missing asset ${name}`);
    for (const [, imported] of String(asset.body).matchAll(/(?:from|import)"\.\/([^"]+)"/g))
      startupNames.add(imported);
    expect(gunzipSync(asset.gzippedBody)).toEqual(asset.body);
    bytes += asset.gzippedBody.length + 400;
    const again = await fetch(`${at}/$web/${name}`, { headers: { 'if-none-match': asset.etag } });
    expect(again.status).toBe(304);
  }
  expect(bytes).toBeLessThan(75_000);
  const packed = await fetch(`${at}/$web/main.js`);
  expect(packed.headers.get('content-encoding')).toBe('gzip');
  expect(await packed.text()).toBe(assets.get('main.js')?.body.toString('utf8'));
});

test('only same-origin pages may open a stream', async () => {
  const { at } = await openWeb();
  const ticket = await ticketFrom(at);
  const own = new StreamClient(`${at}/$live?ticket=${ticket}`, { origin: at });
  expect(await own.outcome()).toBe('open');
  for (const origin of ['http://evil.example', 'null', 'http://127.0.0.1:1', 'not a url']) {
    for (const where of ['/$live', '/$events/']) {
      expect(await new StreamClient(at + where, { origin }).outcome()).toBe(403);
    }
  }
  expect(await new StreamClient(`${at}/$other`).outcome()).toBe(404);
});

test('with a secret set, a stream requires the secret or a single-use ticket', async () => {
  const { served, at } = await openWeb({ secrets: { rw: 'w', ro: '' } });
  expect((await fetch(`${at}/$ticket`)).status).toBe(401);
  expect((await fetch(`${at}/$web/main.js`)).status).toBe(401);
  expect(await new StreamClient(`${at}/$live`).outcome()).toBe(401);
  expect(await new StreamClient(`${at}/$live?ticket=guess`).outcome()).toBe(401);
  expect(await new StreamClient(`${at}/$events/`, basic('guess')).outcome()).toBe(401);
  const ticket = await ticketFrom(at, basic('w'));
  expect(await new StreamClient(`${at}/$live?ticket=${ticket}`).outcome()).toBe('open');
  expect(await new StreamClient(`${at}/$live?ticket=${ticket}`).outcome()).toBe(401);
  expect(await new StreamClient(`${at}/$events/`, basic('w')).outcome()).toBe('open');
  expect(served.node.watches.size).toBeGreaterThan(0);
});

test('shows each page only what its secret may read, and closes it when the permissions change', async () => {
  const { served, at } = await openWeb({ secrets: { rw: 'w', ro: '' } });
  const { node } = served;
  node.found();
  node.set('/open/a', '1');
  node.set('/private/b', '1');
  node.set('/ctl/access/app', accessFile({ read: ['/open/*'] }, 'app.one'));
  const plain = await fetch(`${at}/?plain`, { headers: basic('app.one') });
  const html = await plain.text();
  expect(html).toContain('open/');
  expect(html).not.toMatch(/private|ctl/);
  const pages = ['app.one', 'w'].map(async (secret) => {
    const ticket = await ticketFrom(at, basic(secret));
    const page = new StreamClient(`${at}/$live?ticket=${ticket}`);
    await page.outcome();
    page.ask({ kind: 'hello', from: null, cluster: null });
    page.ask({ kind: 'open', list: 'd/', pages: 1 });
    page.ask({ kind: 'open', list: 'f/**', pages: 1 });
    page.ask({ kind: 'look', path: '/private/b' });
    await page.until(() => page.frames.some(({ kind }) => kind === 'file'));
    return page;
  });
  const [own, all] = await Promise.all(pages);
  const old = new StreamClient(`${at}/$events/`, basic('app.one'));
  await old.until(() => old.frames.length > 0);
  node.set('/private/b', '2');
  node.set('/open/a', '2');
  const changed = (page: StreamClient | undefined) =>
    page?.until(() => /"revision":5,"bytes"/.test(JSON.stringify(page.frames)));
  await Promise.all([changed(own), changed(all), old.until(() => old.frames.length > 1)]);
  expect(JSON.stringify(all?.frames)).toContain('"/private/b"');
  const shown = JSON.stringify([own?.frames, old.frames]);
  expect(shown).toContain('{"kind":"file","path":"/private/b","revision":3,"file":null}');
  expect(shown.replaceAll('"path":"/private/b"', '')).not.toMatch(/private|ctl/);
  node.set('/ctl/access/app', accessFile({ read: ['/private/*'] }, 'app.one'));
  await Promise.all([own?.until(() => own.closed), old.until(() => old.closed)]);
  expect(all?.closed).toBe(false);
});

test('shows only the services that the secret may read', async () => {
  const { served, at } = await openWeb({ secrets: { rw: 'w', ro: '' } });
  const { node } = served;
  node.found();
  for (const name of ['api', 'web', 'zoo']) {
    node.set(`/service/${name}/a`, '{"address":"10.0.0.1:80","static":true}');
  }
  node.set('/ctl/access/app', accessFile({ read: ['/service/web/*'] }, 'app.one'));
  const { page } = await fetchReport(new URL(at).host, { name: 'services' }, basic('app.one'));
  expect(page.rows).toMatchObject([{ name: 'web' }]);
});

test('expires tickets after ten seconds, and evicts the oldest at the limit', async () => {
  const clock = new FakeClock();
  const tickets = new TicketStore(clock);
  const rights = new ServedNode().server.anonymousPermissions;
  const [first, second] = [
    tickets.issueSingleUseTicket(rights),
    tickets.issueSingleUseTicket(rights),
  ];
  for (let i = 1; i < limits.webTicketsMax; i++) tickets.issueSingleUseTicket(rights);
  expect([tickets.redeem(first), tickets.redeem(second)]).toEqual([null, rights]);
  const late = tickets.issueSingleUseTicket(rights);
  await clock.advance(limits.webTicketMs + 1);
  expect(tickets.redeem(late)).toBeNull();
});

test('a stream sends open lists and their changes, and is read-only', async () => {
  const { served, at } = await openWeb();
  served.node.set('/a', '1');
  const page = new StreamClient(`${at}/$live`);
  await page.outcome();
  page.ask({ kind: 'hello', from: null, cluster: null });
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  page.ask({ kind: 'set', path: '/a', body: 'x' });
  expect(await page.got(({ kind }) => kind === 'listing')).toMatchObject({ rows: [{ name: 'a' }] });
  expect(await page.got(({ kind }) => kind === 'refused')).toBeDefined();
  served.node.set('/b', '');
  expect(await page.got(({ kind }) => kind === 'changes')).toMatchObject({ set: [{ name: 'b' }] });
  expect(served.node.proposed).toEqual([]);
  page.socket.send('x'.repeat(2 * limits.pathBytesMax));
  await page.until(() => page.closed);
  await until(() => served.node.watches.size === 0);
});

test('closes all streams when the node stops', async () => {
  const { at, web } = await openWeb();
  const [page, old] = [new StreamClient(`${at}/$live`), new StreamClient(`${at}/$events/`)];
  await Promise.all([page.outcome(), old.outcome()]);
  web.stop();
  await Promise.all([page, old].map((client) => client.until(() => client.closed)));
});

test("sends a legacy dashboard the files and then each change, in doozerd's frame format", async () => {
  const { served, at } = await openWeb();
  served.node.set('/svc/web/1', 'up');
  served.node.set('/other', 'x');
  const dashboard = new StreamClient(`${at}/$events/svc/`);
  expect(await dashboard.outcome()).toBe('open');
  expect(await dashboard.got(() => true)).toEqual({
    Seqn: 0,
    Path: '/web/1',
    Body: 'up',
    Rev: 1,
    Mut: '',
    Err: null,
    Getter: null,
  });
  await until(() => served.node.watches.size === 1);
  served.node.set('/svc/db', 'down');
  served.node.set('/other', 'y');
  served.node.apply({ kind: 'delete', path: path('/svc/db'), guard: -1 });
  await dashboard.until(() => dashboard.frames.length === 3);
  expect(dashboard.frames.slice(1)).toMatchObject([
    { Seqn: 3, Path: '/db', Body: 'down', Rev: 3, Mut: '-1:/svc/db=down' },
    { Seqn: 5, Path: '/db', Body: '', Rev: 0, Mut: '-1:/svc/db' },
  ]);
  dashboard.socket.terminate();
  await until(() => served.node.watches.size === 0);
});

test('sends no-op events to a legacy dashboard of the root directory, and rejects an invalid directory', async () => {
  const { served, at } = await openWeb();
  const dashboard = new StreamClient(`${at}/$events/`);
  await dashboard.outcome();
  await until(() => served.node.watches.size === 1);
  served.node.apply({ kind: 'nop' });
  expect(await dashboard.got(() => true)).toMatchObject({ Path: '/', Rev: -3, Mut: 'nop:' });
  expect(await new StreamClient(`${at}/$events/a//`).outcome()).toBe(400);
  expect(await new StreamClient(`${at}/$events/%zz/`).outcome()).toBe(400);
  expect((await fetch(`${at}/$events/`)).status).toBe(400);
});

test('limits the number of streams, with a lower limit for legacy dashboards', async () => {
  const { at } = await openWeb();
  const old = Array.from(
    { length: limits.webLegacyViewsMax },
    () => new StreamClient(`${at}/$events/`),
  );
  await Promise.all(old.map((client) => client.outcome()));
  expect(await new StreamClient(`${at}/$events/`).outcome()).toBe(503);
  const all = Array.from(
    { length: limits.webViewsMax - old.length },
    () => new StreamClient(`${at}/$live`),
  );
  await Promise.all(all.map((client) => client.outcome()));
  expect(await new StreamClient(`${at}/$live`).outcome()).toBe(503);
});
