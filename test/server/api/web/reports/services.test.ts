<<<<<<< Updated upstream
import { expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import type { ListRow } from '../../../../src/server/api/web/index.ts';
import type { FakePage } from './support/page.ts';
import { LiveViewFixture } from './support/page.ts';

const all = 's/service';

/** The body of a static instance, which needs no lease. */
const instance = (n: number, more: object = {}): string =>
  JSON.stringify({ address: `10.0.0.${n}:80`, static: true, ...more });

const statesOf = (rows: readonly ListRow[]) =>
  rows.map((row) => [row.name, 'entries' in row ? row.service : row.instance?.state]);

/** Returns the rows that a page shows after applying all its messages. */
function rowsShown(page: FakePage, list: string): readonly ListRow[] {
  const rows = new Map<string, ListRow>();
  for (const message of page.told) {
    if (message.kind !== 'listing' && message.kind !== 'changes') continue;
    if (message.list !== list) continue;
    if (message.kind === 'listing') rows.clear();
    const { set, gone, left } =
      message.kind === 'listing' ? { set: message.rows, gone: [], left: [] } : message;
    for (const row of set) rows.set(row.name, row);
    for (const name of [...gone, ...left]) rows.delete(name);
  }
  return [...rows.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

test('lists services and instances with their health, and tracks their changes', async () => {
  const served = new LiveViewFixture();
  const { node } = served;
  node.set('/service/web/a', instance(1, { version: '1.2', tags: ['blue'] }));
  node.set('/service/web/b', instance(2, { state: 'failing', reason: 'GET /health: 503' }));
  node.set('/service/web/c', '{"address":"10.0.0.3:80"}');
  node.set('/service/web/d', instance(4));
  node.set('/service/web/d.weight', '0');
  node.set('/service/db/a', instance(9, { state: 'failing' }));
  node.set('/service/only/a.weight', '0');
  const page = served.page();
  for (const list of [all, `${all}/web`]) page.ask({ kind: 'open', list, pages: 1 });
  await served.pass();
  expect(statesOf(rowsShown(page, all))).toEqual([
    ['db', { state: 'failing', states: { failing: 1 } }],
    ['web', { state: 'passing', states: { passing: 1, failing: 1, ignored: 1, out: 1 } }],
  ]);
  const shown = rowsShown(page, `${all}/web`);
  expect(statesOf(shown).map(([, state]) => state)).toEqual([
    'passing',
    'failing',
    'ignored',
    'out',
  ]);
  expect(shown).toMatchObject([
    { revision: 1, instance: { about: '10.0.0.1:80 1.2 blue', why: '', weight: 100 } },
    { instance: { why: 'GET /health: 503' } },
    { instance: { why: expect.stringContaining('no lease') } },
    { revision: 5, instance: { weight: 0 } },
  ]);
  page.forget();
  node.set('/service/web/b', instance(2));
  await served.pass();
  expect(page.last('changes').set).toMatchObject([{ name: 'b', instance: { state: 'passing' } }]);
  expect(page.all('changes')[0]?.set).toMatchObject([
    { name: 'web', touched: 8, service: { states: { passing: 2 } } },
  ]);
  // A change in another service does not update the list of this one.
  page.forget();
  node.set('/service/db/a', instance(9));
  await served.pass();
  expect(page.all('changes').map(({ list }) => list)).toEqual([all]);
});

test('shows a deleted instance as "gone" for as long as clients may still use it as a fallback endpoint', async () => {
  const served = new LiveViewFixture();
  const { node } = served;
  node.set('/service/web/a', instance(1, { lengthMs: 2000 }));
  const page = served.page();
  for (const list of [all, `${all}/web`]) page.ask({ kind: 'open', list, pages: 1 });
  await served.pass();
  node.apply({ kind: 'delete', path: path('/service/web/a'), guard: -1 });
  await served.pass();
  expect(statesOf(rowsShown(page, `${all}/web`))).toEqual([['a', 'gone']]);
  await served.pass(2000);
  expect(rowsShown(page, `${all}/web`)).toEqual([]);
  expect(page.last('changes').gone).toEqual(['a']);
  expect(rowsShown(page, all)).toEqual([]);
});

test('loads many instances in slices, and only while a page shows them', async () => {
  const served = new LiveViewFixture();
  const { node } = served;
  for (let s = 0; s < 250; s++) {
    for (let i = 0; i < 8; i++) node.set(`/service/s${1000 + s}/i${10 + i}`, instance(1 + i));
  }
  const page = served.page();
  page.ask({ kind: 'open', list: all, pages: 1 });
  await served.pass(1);
  expect(page.last('listing')).toMatchObject({ rows: [], more: 'looking' });
  // Changes during loading are not missed.
  node.apply({ kind: 'delete', path: path('/service/s1000/i10'), guard: -1 });
  node.set('/service/s0999/i10', instance(1));
  await served.pass((2000 / limits.webScanInstances + 1) * limits.webTickMs);
  expect(page.last('listing')).toMatchObject({ more: 251 - limits.webRows });
  expect(page.last('listing').rows[0]).toMatchObject({ name: 's0999', entries: 1 });
  // An insert pushes the last row out of range, which is not reported as a deletion.
  page.forget();
  node.set('/service/s0998/i10', instance(1));
  await served.pass(100);
  expect(page.last('changes')).toMatchObject({ left: ['s1198'], gone: [], more: 52 });
  page.ask({ kind: 'close', list: all });
  page.forget();
  node.set('/service/s0997/i10', instance(1));
  await served.pass(100);
  expect(page.all('changes')).toEqual([]);
});

test('reloads the services after missing changes', async () => {
  const served = new LiveViewFixture();
  const { node } = served;
  node.set('/service/web/a', instance(1));
  const page = served.page();
  page.ask({ kind: 'open', list: all, pages: 1 });
  await served.pass();
  for (const { watcher } of node.watches) watcher.compacted(node.oldestRevision());
  node.watches.clear();
  node.apply({ kind: 'delete', path: path('/service/web/a'), guard: -1 });
  node.set('/service/db/a', instance(1));
  await served.pass(200);
  expect(page.last('listing').rows.map(({ name }) => name)).toEqual(['db']);
=======
import { expect, test, vi } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { path } from '../../../../../src/core/paths/index.ts';
import { ServiceTable } from '../../../../../src/core/services/index.ts';
import { LiveViewFixture } from '../support/page.ts';
import { openReport } from '../support/reports.ts';

/** The body of a static instance, which needs no lease. */
const instance = (n: number, more: object = {}): string =>
  JSON.stringify({ address: `10.0.${n >> 8}.${n & 255}:80`, static: true, ...more });
const failing = { state: 'failing', reason: 'GET /health: 503' };

function serve(files: Record<string, string>): LiveViewFixture {
  const served = new LiveViewFixture();
  for (const [name, body] of Object.entries(files)) served.node.set(name, body);
  return served;
}

const remove = ({ node }: LiveViewFixture, file: string) =>
  node.apply({ kind: 'delete', path: path(file), guard: -1 });

test('calls a service healthy only if a passing instance gets requests and none has a problem', async () => {
  const served = serve({
    '/service/a/1': instance(1),
    '/service/a/2': instance(2, { state: 'draining' }),
    '/service/b/1': instance(1),
    '/service/b/2': instance(2, failing),
    '/service/c/1': instance(1),
    '/service/c/2': 'not JSON',
    '/service/d/1': instance(1, failing),
    '/service/e/1': instance(1),
    '/service/e/1.weight': '0',
    // Draining an address affects every instance that has it.
    '/service/f/1': instance(1),
    '/service/f/2': instance(1, { state: 'draining' }),
    '/service/weight-only/1.weight': '0',
  });
  const report = await openReport(served, { name: 'services' });
  expect(report().page.rows.map(({ status }) => status)).toEqual([
    ...['healthy', 'degraded', 'degraded'],
    ...['failing', 'unavailable', 'unavailable'],
  ]);
  served.node.set('/service/b/2', instance(2));
  await served.pass(2 * limits.webReportMs);
  expect(report().page.rows[1]).toMatchObject({ status: 'healthy', states: { passing: 2 } });
});

test('lists instances with their reasons and weights', async () => {
  const served = serve({
    '/service/web/a': instance(1, { version: '1.2', tags: ['blue'] }),
    '/service/web/b': instance(2, failing),
    '/service/web/c': '{"address":"10.0.0.3:80"}',
    '/service/web/d': instance(4),
    '/service/web/d.weight': '0',
    '/service/web/e': instance(4),
  });
  const report = await openReport(served, { name: 'service', subject: 'web' });
  expect(report().page.rows).toMatchObject([
    { status: 'passing', address: '10.0.0.1:80', version: '1.2', tags: ['blue'], weight: 100 },
    { status: 'failing', reason: 'GET /health: 503', weightRevision: 0 },
    { status: 'ignored', reason: expect.stringContaining('no lease') },
    { status: 'out', weight: 0, weightRevision: 5 },
    { status: 'passing', reason: expect.stringContaining('gets no requests') },
  ]);
});

test('shows a deleted instance as gone while it is a fallback, unless it drained first', async () => {
  const served = serve({
    '/service/web/a': instance(1, { lengthMs: 2000 }),
    '/service/web/b': instance(2),
  });
  const report = await openReport(served, { name: 'service', subject: 'web' });
  remove(served, '/service/web/a');
  served.node.set('/service/web/b', instance(2, { state: 'draining' }));
  remove(served, '/service/web/b');
  await served.pass(500);
  expect(report().page.rows).toMatchObject([{ id: 'a', status: 'gone' }]);
  expect(report().service?.status).toBe('failing');
  await served.pass(3000);
  expect(report()).toMatchObject({ service: null, page: { rows: [] } });
});

test('searches beyond the first page, and pages through every row', async () => {
  const served = new LiveViewFixture();
  const names = Array.from({ length: 250 }, (_, i) => `s${1000 + i}`);
  for (const name of names) served.node.set(`/service/${name}/i`, instance(1));
  const tags = [...names, 'Canary'];
  served.node.set('/service/s1249/late', instance(2, { ...failing, tags }));
  const find = async (query: object) =>
    (await openReport(served, { name: 'services', ...query }))().page;
  for (const query of [{ search: ' cANARY s1249 ' }, { search: '0.2:80' }, { status: 'degraded' }])
    expect((await find(query)).rows.map(({ name }) => name)).toEqual(['s1249']);
  expect(await find({ search: 'canary', status: 'healthy' })).toMatchObject({
    total: 0,
    statuses: { degraded: 1 },
  });
  const seen: string[] = [];
  for (let after: string | null = ''; after !== null; ) {
    const page = await find({ after });
    expect(page).toMatchObject({ total: 250, offset: seen.length });
    seen.push(...page.rows.map(({ name }) => name));
    after = page.next;
  }
  expect(seen).toEqual(names);
});

test('loads in slices, misses no change meanwhile, and does nothing once the page has left', async () => {
  const served = new LiveViewFixture();
  for (let i = 0; i < 2000; i++) served.node.set(`/service/web/i${i}`, instance(i));
  const { set } = ServiceTable.prototype;
  let parsedBeforePause = 0;
  const parse = vi.spyOn(ServiceTable.prototype, 'set');
  parse.mockImplementationOnce(function (this: ServiceTable, file) {
    served.clock.soon(() => {
      parsedBeforePause = parse.mock.calls.length;
      served.node.set('/service/web/i0', instance(0, failing));
    });
    return set.call(this, file);
  });
  const page = served.page();
  const report = await openReport(served, { name: 'services' }, page);
  await served.pass(500);
  expect(parsedBeforePause).toBeLessThan(2000);
  expect(report().page.rows[0]?.states).toEqual({ passing: 1999, failing: 1 });
  page.ask({ kind: 'report', query: null });
  parse.mockClear();
  served.node.set('/service/web/i0', instance(0));
  await served.pass(2000);
  expect(parse).not.toHaveBeenCalled();
  parse.mockRestore();
});

test('reloads the services after missing changes', async () => {
  const served = serve({ '/service/web/a': instance(1) });
  const { node } = served;
  const report = await openReport(served, { name: 'services' });
  for (const { watcher } of node.watches) watcher.compacted(node.oldestRevision());
  node.watches.clear();
  remove(served, '/service/web/a');
  node.set('/service/db/a', instance(1));
  await served.pass(500);
  expect(report().page.rows.map(({ name }) => name)).toEqual(['db']);
});

test('marks routes to a missing service or tag, and invalid route files', async () => {
  const served = serve({
    '/service/web/a': instance(1, { tags: ['blue'] }),
    '/service/web/b': instance(2, { ...failing, tags: ['red'] }),
    '/route/+.shop': '{"/":{"service":"web","tag":"blue","sticky":true}}',
    '/route/a':
      '{"/":"api","/g":{"service":"web","tag":"green"},"/r":{"service":"web","tag":"red"}}',
    '/route/b': 'web',
  });
  const report = await openReport(served, { name: 'routes' });
  expect(report().page.rows).toMatchObject([
    { host: '*.shop', status: 'healthy', options: ['sticky'] },
    { service: 'api', status: 'missing', reason: 'the service is not registered' },
    { prefix: '/g', status: 'missing', reason: 'no instance has this tag' },
    { prefix: '/r', status: 'failing' },
    { host: 'b', status: 'invalid', reason: expect.stringContaining('not valid JSON') },
  ]);
});

test('rejects a malformed query, and finds nothing for an invalid subject', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  for (const query of [{ name: 'constructor' }, { name: 'locks', search: 1 }, 'locks', undefined])
    page.ask({ kind: 'report', query });
  expect(page.all('refused')).toHaveLength(4);
  for (const name of ['service', 'lock', 'lease'] as const) {
    const report = await openReport(served, { name, subject: '../ é' });
    expect(report().page.rows).toEqual([]);
  }
>>>>>>> Stashed changes
});
