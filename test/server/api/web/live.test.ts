import { expect, test } from 'vitest';
import { limits, utf8 } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import { noQuorum } from '../rpc/support/fake-node.ts';
import { LiveViewFixture } from './support/page.ts';

test('sends a welcome, then the status four times per second and immediately on a leader change', async () => {
  const served = new LiveViewFixture();
  served.node.set('/a', '');
  const page = served.page();
  expect(page.last('welcome')).toMatchObject({ clusterName: 'test', revision: 1, version: 'test' });
  expect(page.last('now')).toMatchObject({ leader: served.node.id, role: 'leader', heard: 1 });
  page.forget();
  await served.pass(2000);
  expect(page.all('now').length).toBeGreaterThanOrEqual(7);
  expect(page.all('now').length).toBeLessThanOrEqual(9);
  page.forget();
  served.node.leader = null;
  served.node.isLeading = false;
  await served.pass(limits.webTickMs);
  expect(page.last('now')).toMatchObject({ leader: null, role: 'follower' });
});

test('sends a page at most twenty frames per second, however fast the tree changes', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  page.forget();
  for (let ms = 0; ms < 2000; ms += 5) {
    for (let i = 0; i < 25; i++) served.node.set(`/${i}`, `${ms}`);
    await served.pass(5);
  }
  expect(page.frames).toBeLessThanOrEqual(41);
  expect(page.all('changes').length).toBeGreaterThan(30);
});

test('sends the first change after an idle period immediately', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass(1190);
  page.forget();
  served.node.set('/a', '');
  await served.pass(1);
  expect(page.last('changes')).toMatchObject({ set: [{ name: 'a' }] });
  // The next change waits for the next tick.
  served.node.set('/b', '');
  await served.pass(10);
  expect(page.all('changes')).toHaveLength(1);
  await served.pass(limits.webTickMs);
  expect(page.last('changes')).toMatchObject({ set: [{ name: 'b' }] });
});

test('resumes updates soon after the process stalled during one', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass(1000);
  const { now } = served.clock;
  const { frames } = page;
  served.clock.now = () => now() + (page.frames > frames ? 60_000 : 0);
  served.node.set('/a', '');
  await served.pass(100);
  served.node.set('/b', '');
  await served.pass(limits.webPauseMsMax);
  expect(page.last('changes')).toMatchObject({ set: [{ name: 'b' }] });
});

test('a reconnecting page resumes and is sent nothing older than it has seen', async () => {
  const served = new LiveViewFixture();
  served.node.found();
  for (let i = 0; i < 5; i++) served.node.set('/a', `${i}`);
  const first = served.page();
  const { cluster, revision } = first.last('welcome');
  const ahead = served.page(revision + 3, cluster);
  ahead.ask({ kind: 'open', list: 'd/', pages: 1 });
  ahead.ask({ kind: 'look', path: '/a' });
  await served.pass(500);
  expect(ahead.all('listing')).toEqual([]);
  expect(ahead.all('file')).toEqual([]);
  expect(ahead.last('now').revision).toBe(revision);
  for (let i = 0; i < 3; i++) served.node.set('/b', `${i}`);
  await served.pass();
  expect(ahead.last('listing').revision).toBe(revision + 3);
  expect(ahead.last('file').path).toBe('/a');
  // Revisions from another cluster are ignored.
  const otherPage = served.page(1_000_000, 'another');
  otherPage.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  expect(otherPage.all('listing')).toHaveLength(1);
});

test('sends a file with its body, revisions and lease, and again when it changes', async () => {
  const served = new LiveViewFixture();
  served.node.found();
  const author = { name: 'deploy', address: '10.0.0.7' };
  const granted = served.node.apply(
    { kind: 'grant', lengthMs: 5000, window: 0 },
    undefined,
    author,
  );
  const lease = granted.kind === 'granted' ? granted.lease : null;
  if (lease === null) throw new Error('the lease was not granted');
  const body = new Uint8Array([0, 65, 200, 255]);
  served.node.set('/f', 'old');
  const at = path('/f');
  served.node.apply({ kind: 'set', path: at, body, guard: -1, lease }, undefined, author);
  const page = served.page();
  page.ask({ kind: 'look', path: '/f' });
  await served.pass();
  const { file } = page.last('file');
  expect([...(file?.body ?? '')].map((c) => c.charCodeAt(0))).toEqual([...body]);
  expect(file).toMatchObject({ bytes: 4, created: 1, changed: 2 });
  expect(file?.by).toEqual({
    client: 'deploy at 10.0.0.7',
    timeMs: Date.parse('2026-12-23T14:05:07Z'),
  });
  expect(file?.lease).toEqual({ id: lease, lengthMs: 5000, files: 1, isSession: false });
  page.forget();
  served.node.set('/other', '');
  await served.pass();
  expect(page.all('file')).toEqual([]);
  served.node.apply({ kind: 'delete', path: at, guard: -1 });
  await served.pass();
  expect(page.last('file').file).toBeNull();
});

test('truncates a long body', async () => {
  const served = new LiveViewFixture();
  const body = utf8('x'.repeat(limits.webBodyBytesMax + 10));
  served.node.apply({ kind: 'set', path: path('/f'), body, guard: -1 });
  const page = served.page();
  page.ask({ kind: 'look', path: '/f' });
  await served.pass();
  expect(page.last('file').file).toMatchObject({ bytes: body.length });
  expect(page.last('file').file?.body).toHaveLength(limits.webBodyBytesMax);
});

test('sends the cluster view its timeline and two minutes of samples', async () => {
  const served = new LiveViewFixture();
  await served.pass(5000);
  for (let i = 0; i < 10; i++) served.node.set('/a', `${i}`);
  await served.pass(1000);
  const page = served.page();
  await served.pass(100);
  expect(page.all('timeline')).toEqual([]);
  page.ask({ kind: 'cluster', on: true });

  const samples = page.last('samples');
  expect(samples.all).toBe(true);
  expect(samples.samples.map(({ writes }) => writes)).toContain(10);
  expect(page.last('timeline').entries.at(-1)?.text).toBe(
    '127.0.0.1:8046 (AAAA) is the leader in term 1',
  );
  page.forget();
  served.node.leader = null;
  await served.pass(100);
  expect(page.last('timeline').entries.at(-1)?.text).toBe(
    '127.0.0.1:8046 (AAAA) is no longer the leader',
  );
  page.forget();
  page.ask({ kind: 'cluster', on: false });
  await served.pass(3000);
  expect(page.all('samples').length).toBe(0);
});

test('never shows a diverged state', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  page.ask({ kind: 'cluster', on: true });
  await served.pass();
  served.node.diverge();
  page.forget();
  served.node.set('/a', '');
  page.ask({ kind: 'look', path: '/a' });
  page.ask({ kind: 'cluster', on: true });
  await served.pass(1000);
  expect(new Set(page.told.map(({ kind }) => kind))).toEqual(new Set(['now']));
  expect(page.last('now')).toMatchObject({ serves: false, files: 0 });
});

test('shows no files until the node allows local reads', async () => {
  const served = new LiveViewFixture();
  served.node.localReadError = noQuorum;
  const page = served.page();
  page.forget();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  page.ask({ kind: 'look', path: '/a' });
  await served.pass(1000);
  const countOthers = () =>
    page.told.filter(({ kind }) => kind !== 'now' && kind !== 'alarms').length;
  expect(countOthers()).toBe(0);
  served.node.allowLocalReads();
  await served.pass(1000);
  expect(countOthers()).toBe(2);
});

test('rejects invalid and excessive requests with a reason', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  for (const wrong of [
    '',
    '[]',
    'null',
    '{"kind":"set","path":"/a"}',
    '{"kind":"open","list":"d/a b"}',
    '{"kind":"look","path":"x"}',
  ]) {
    page.forget();
    page.stream.onMessage(wrong);
    expect(page.last('refused').why).toMatch(/^Unknown request/);
  }
  for (let i = 0; i <= limits.webListsMax; i++) {
    page.ask({ kind: 'open', list: `d/${i}`, pages: 1 });
  }
  expect(page.last('refused').why).toBe('No more than 64 directories can be open at once');
  const other = served.page();
  for (let i = 0; i <= limits.webFiltersMax; i++) {
    other.ask({ kind: 'open', list: `f/${i}/*`, pages: 1 });
  }
  expect(other.last('refused').why).toBe('No more than 4 filters can be open at once');
  expect(page.closedFor).toBeNull();
  await served.pass(1001);
  for (let i = 0; i <= limits.webRequestsMax; i++) page.ask({ kind: 'close', list: 'd/1' });
  expect(page.closedFor).toBe('too many requests');
});

test('limits the open lists across all pages', async () => {
  const served = new LiveViewFixture();
  const count = limits.webListsTotalMax / limits.webListsMax;
  const pages = Array.from({ length: count }, () => served.page());
  for (const [p, page] of pages.entries()) {
    for (let i = 0; i < limits.webListsMax; i++) {
      page.ask({ kind: 'open', list: `d/${p}/${i}`, pages: 1 });
    }
    expect(page.all('refused')).toEqual([]);
  }
  const last = served.page();
  last.ask({ kind: 'open', list: 'd/x', pages: 1 });
  expect(last.last('refused').why).toContain('in all pages of this node');
  // A list that another page has open does not count again.
  last.ask({ kind: 'open', list: 'd/0/0', pages: 1 });
  await served.pass();
  expect(last.last('listing').list).toBe('d/0/0');
});

test('reloads a list after missing changes', async () => {
  const served = new LiveViewFixture();
  served.node.set('/a', '');
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  page.forget();
  // As when a snapshot is installed: the watch ends, and the missed changes are unknown.
  for (const { watcher } of served.node.watches) watcher.onCompacted(served.node.oldestRevision());
  served.node.watches.clear();
  served.node.set('/b', '');
  await served.pass(100);
  expect(page.last('listing').rows.map(({ name }) => name)).toEqual(['a', 'b']);
  served.node.set('/c', '');
  await served.pass();
  expect(page.last('changes')).toMatchObject({ set: [{ name: 'c' }] });
});
