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
});
