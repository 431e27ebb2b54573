import { expect, test } from 'vitest';
import { ClusterError } from '../../../../src/base/index.ts';
import { eventFiles, StoredFile } from '../../../../src/core/tree/index.ts';
import { fetchReport } from '../../../web/page-client.ts';
import { serveAllPorts } from '../http/support/all-ports.ts';
import { sendRequest } from '../http/support/request.ts';
import { StreamClient } from '../listeners/support/web.ts';
import type { FakeNode } from '../rpc/support/fake-node.ts';
import { LiveViewFixture } from './support/page.ts';

/** Evicts the values under /lock, so that reading one outside `load` throws. */
function evictValues(node: FakeNode): void {
  const bodyByFile = new Map<StoredFile, Uint8Array>();
  for (const event of node.events) {
    const [file] = event?.path.startsWith('/lock/') ? eventFiles(event, false) : [];
    if (!(file instanceof StoredFile)) continue;
    bodyByFile.set(file, file.body);
    file.evictBody();
  }
  node.values.load = (files, done) => {
    const wanted = [...bodyByFile].filter(([file]) => [...files].includes(file));
    setImmediate(() => {
      if (wanted.some(([, body]) => `${Buffer.from(body)}` === 'damaged'))
        return done(new ClusterError('ERR_DISK_CORRUPT', 'bad checksum'));
      for (const [file, body] of wanted) file.restoreBody(body);
      done(null);
      for (const [file] of wanted) file.evictBody();
    });
  };
}

async function serveEvicted() {
  const { at, node } = await serveAllPorts();
  const put = (name: string, body: string) =>
    sendRequest(at('main'), `PUT /v1/tree/lock/${name}?length=1m`, { body });
  await put('a', 'first');
  await put('a', 'second');
  await put('b', 'damaged');
  evictValues(node);
  const get = (path: string) => sendRequest(at('web'), `GET ${path}`);
  const open = (path: string) => new StreamClient(`http://127.0.0.1:${at('web').port}${path}`);
  return { get, open };
}

test('the routes load evicted values, and a damaged one fails only its request', async () => {
  const { get } = await serveEvicted();
  expect(await get('/$file?path=/lock/b').then(({ status, text }) => [status, text])).toEqual([
    503,
    'bad checksum\n',
  ]);
  expect((await get('/$file?path=/lock/a')).json.file.body).toBe(btoa('second'));

  expect((await get('/$previews?path=/lock/a&path=/lock/b')).json.previews).toMatchObject([
    { excerpt: { text: 'second' } },
    { excerpt: { description: 'unreadable' } },
  ]);
  expect((await get('/$search?text=second')).json).toMatchObject({
    matches: [{ path: '/lock/a' }],
    unreadableCount: 1,
  });
  expect((await get('/$directory?path=/lock')).status).toBe(503);
  expect((await get('/lock/?plain')).text).toContain('7 bytes');
});

test('a damaged value hides no lock', async () => {
  const { at, node } = await serveAllPorts();
  const names = ['a', 'b/c/d', 'b/c/e', 'b/f', 'b-c', 'g', 'h/i', 'j'];
  const damaged = ['a', 'b/c/e', 'b/f', 'h/i', 'j'];
  for (const name of names) {
    const body = damaged.includes(name) ? 'damaged' : name;
    await sendRequest(at('main'), `PUT /v1/tree/lock/${name}?length=1m`, { body });
  }
  evictValues(node);
  const { page } = await fetchReport(`127.0.0.1:${at('web').port}`, { name: 'locks' });
  expect(page.rows.map(({ path, holder }) => [path, holder.value])).toEqual(
    names.sort().map((name) => [`/lock/${name}`, damaged.includes(name) ? '(unreadable)' : name]),
  );
});

test('a damaged value hides no job', async () => {
  const { at, node } = await serveAllPorts();
  for (const path of ['app/.env', 'migrations/42/.once'])
    await sendRequest(at('main'), `PUT /v1/tree/${path}`, { body: 'damaged' });
  evictValues(node);
  const { page } = await fetchReport(`127.0.0.1:${at('web').port}`, { name: 'jobs' });
  expect(page.rows).toMatchObject([{ path: '/migrations/42', state: 'damaged' }]);
});

test('a page shows evicted values in lists and files', async () => {
  const page = (await serveEvicted()).open('/$live');
  await page.outcome();
  const ask = (request: object, kind: string) => {
    page.frames.length = 0;
    page.ask(request);
    return page.got((frame) => frame['kind'] === kind);
  };
  await ask({ kind: 'hello' }, 'welcome');
  for (const list of ['d/lock', 'f/lock/*'])
    expect(await ask({ kind: 'open', list }, 'listing')).toMatchObject({
      rows: [{ bytes: 6 }, { bytes: 7 }],
    });
  expect(await ask({ kind: 'look', path: '/lock/b' }, 'refused')).toMatchObject({
    why: 'Cannot show /lock/b: bad checksum',
  });
  expect(await ask({ kind: 'look', path: '/lock/a' }, 'file')).toMatchObject({
    file: { body: 'second' },
  });
});

test('a dashboard gets evicted values, and its stream ends at a damaged one', async () => {
  const dashboard = (await serveEvicted()).open('/$events/lock/');
  await dashboard.until(() => dashboard.closed);
  expect(dashboard.frames).toMatchObject([{ Path: '/a', Body: 'second' }]);
});

test('a dashboard that has waited for memory gets every change once, in order', async () => {
  const { at, node, server } = await serveAllPorts({ responses: 1 });
  const dashboard = new StreamClient(`http://127.0.0.1:${at('web').port}/$events/d/`);
  await dashboard.outcome();
  const other = server.memory.open(null);
  other.responses.charge(1);
  const bodies = ['a', 'b'.repeat(5000), 'c', 'd'.repeat(5000), 'e'];
  for (const body of bodies) node.set('/d/file', body);
  await dashboard.got(() => true);
  expect(dashboard.frames).toHaveLength(1);
  other.close();
  await dashboard.got((frame) => frame['Body'] === 'e');
  expect(dashboard.frames.map((frame) => frame['Body'])).toEqual(bodies);
});

test('a page gets its list, file and cluster view once there is memory', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  page.forget();
  page.freeMemoryBytes = -1;
  page.ask({ kind: 'open', list: 'd/' });
  page.ask({ kind: 'look', path: '/a' });
  page.ask({ kind: 'cluster', on: true });
  await served.pass(1000);
  expect(page.told).toEqual([]);
  page.freeMemoryBytes = Infinity;
  await served.pass(1000);
  expect(page.told.map(({ kind }) => kind)).toEqual(
    expect.arrayContaining(['listing', 'file', 'timeline']),
  );
  page.stream.onClosed();
  expect(served.memory.usedBytes).toBe(0);
});

test('rejects a list for which there is no memory', () => {
  const served = new LiveViewFixture();
  served.memory.open(null).streams.charge(served.memory.pools.streams.bytesMax);
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 10 });
  expect(page.last('refused').why).toContain('no memory for another list');
});
