// A page's lists must converge to the contents of the tree after any sequence of changes.

import { expect, test } from 'vitest';
import { createPrng, limits } from '../../../../src/base/index.ts';
import { compileGlob, path } from '../../../../src/core/paths/index.ts';
import { children, stat, walk } from '../../../../src/core/tree/index.ts';
import { Model } from '../../../../src/web/model.ts';
import { scale } from '../../../support/scale.ts';
import { type FakePage, LiveViewFixture } from './support/page.ts';
import { namesShown, openList } from './support/shown.ts';

const rows = limits.webRows;

/** Applies the page's new messages to its model. */
function read(page: FakePage, model: Model): void {
  for (const message of page.told.splice(0)) model.applyMessage(message, 0);
}

test('sends an open directory in full, and then only its changes, once per tick', async () => {
  const served = new LiveViewFixture();
  served.node.set('/svc/a', '1');
  served.node.set('/svc/b/c', '22');
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/svc', pages: 1 });
  await served.pass();
  expect(page.last('listing')).toEqual({
    kind: 'listing',
    list: 'd/svc',
    revision: 2,
    rows: [
      { name: 'a', revision: 1, bytes: 1, lease: 0 },
      { name: 'b', entries: 1, touched: 0 },
    ],
    more: 0,
  });
  page.forget();
  for (let i = 0; i < 100; i++) served.node.set('/svc/a', `${i}`);
  served.node.set('/svc/b/d', '');
  served.node.set('/elsewhere', '');
  await served.pass();
  expect(page.all('changes')).toEqual([
    {
      kind: 'changes',
      list: 'd/svc',
      revision: 104,
      set: [
        { name: 'a', revision: 102, bytes: 2, lease: 0 },
        { name: 'b', entries: 2, touched: 103 },
      ],
      gone: [],
      left: [],
      more: 0,
    },
  ]);
  page.forget();
  await served.pass(1000);
  expect(page.all('changes')).toEqual([]);
});

test('reports deleted files and emptied directories as gone', async () => {
  const served = new LiveViewFixture();
  served.node.set('/a/x', '');
  served.node.set('/b', '');
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  page.forget();
  served.node.apply({ kind: 'delete', path: path('/a/x'), guard: -1 });
  served.node.apply({ kind: 'delete', path: path('/b'), guard: -1 });
  await served.pass();
  expect(page.last('changes')).toMatchObject({ gone: ['a', 'b'], set: [], more: 0 });
});

test('sends the first names of a large directory with the remaining count, and more on request', async () => {
  const served = new LiveViewFixture();
  const name = (i: number) => String(i).padStart(5, '0');
  for (let i = 0; i < 3 * rows; i++) served.node.set(`/n/${name(i)}`, '');
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/n', pages: 1 });
  await served.pass();
  expect(page.last('listing').rows).toHaveLength(rows);
  expect(page.last('listing').more).toBe(2 * rows);
  page.forget();
  // Changes after the last row only update the count.
  served.node.set(`/n/${name(2 * rows)}`, 'changed');
  served.node.set('/n/z', '');
  await served.pass();
  expect(page.last('changes')).toMatchObject({ set: [], more: 2 * rows + 1 });
  // Deleting a row brings the next one into range.
  served.node.apply({ kind: 'delete', path: path(`/n/${name(5)}`), guard: -1 });
  await served.pass();
  expect(page.last('changes')).toMatchObject({ gone: [name(5)], set: [{ name: name(rows) }] });
  page.ask({ kind: 'open', list: 'd/n', pages: 2 });
  await served.pass();
  expect(page.last('listing').rows).toHaveLength(2 * rows);
});

test('a filter lists the matching files in all directories and tracks their changes @slow', async () => {
  const served = new LiveViewFixture();
  for (let i = 0; i < 3 * limits.webScanFiles; i++) served.node.set(`/many/${i}`, '');
  served.node.set('/z/found/1', 'x');
  const page = served.page();
  page.ask({ kind: 'open', list: 'f/**found**', pages: 1 });
  await served.pass();
  // The files are scanned in slices.
  expect(page.last('listing')).toMatchObject({ rows: [], more: 'looking' });
  served.node.set('/a/found', 'y');
  await served.pass(300);
  const model = new Model();
  openList(model, 'f/**found**');
  read(page, model);
  expect(namesShown(model, 'f/**found**')).toEqual(['/a/found', '/z/found/1']);
  expect(model.open.get('f/**found**')?.more).toBe(0);
  served.node.apply({ kind: 'delete', path: path('/z/found/1'), guard: -1 });
  served.node.set('/a/found', 'again');
  await served.pass();
  expect(page.last('changes')).toMatchObject({ gone: ['/z/found/1'], set: [{ name: '/a/found' }] });
});

test('a page converges to the tree after random changes and read stalls', async () => {
  for (let seed = 1; seed <= scale(6); seed++) {
    const random = createPrng(seed);
    const served = new LiveViewFixture();
    const page = served.page();
    const model = new Model();
    const lists = ['d/', 'd/m', 'f/m/**', 'f/**1**'];
    for (const list of lists) {
      openList(model, list);
      page.ask({ kind: 'open', list, pages: 1 });
    }
    for (let step = 0; step < 40; step++) {
      // The page sometimes stops reading.
      page.unsentBytes = random.below(4) === 0 ? limits.webUnsentBytesMax + 1 : 0;
      for (let i = 0, count = random.below(80); i < count; i++) {
        const name = `${random.below(3) === 0 ? '/m/d' : '/m'}/${random.below(2 * rows)}`;
        if (random.below(5) < 3) served.node.set(name, 'x');
        else served.node.apply({ kind: 'delete', path: path(name), guard: -1 });
      }
      await served.pass(50 * (1 + random.below(3)));
      read(page, model);
    }
    page.unsentBytes = 0;
    await served.pass(500);
    read(page, model);
    const view = served.node.view();
    const names = (at: '/' | '/m') => [...children(view, path(at))].sort().slice(0, rows);
    expect(namesShown(model, 'd/')).toEqual(names('/'));
    expect(namesShown(model, 'd/m')).toEqual(names('/m'));
    for (const [name, line] of model.open.get('d/m')?.lines ?? []) {
      if (line.goneAtMs !== null) continue;
      const found = stat(view, path(`/m/${name}`));
      if (found.kind === 'file') expect(line.row).toMatchObject({ revision: found.revision });
      else
        expect(line.row).toMatchObject({ entries: found.kind === 'directory' && found.childCount });
    }
    for (const glob of ['/m/**', '/**1**']) {
      const compiled = compileGlob(glob);
      const found = compiled === null ? [] : [...walk(view, compiled)].slice(0, rows);
      expect(namesShown(model, `f${glob}`)).toEqual(
        found.map((each) => each.path as string).sort(),
      );
    }
  }
});

test('sends nothing to a stalled page, and a full listing when it reads again', async () => {
  const served = new LiveViewFixture();
  served.node.set('/a', '');
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  page.forget();
  page.unsentBytes = limits.webUnsentBytesMax + 1;
  for (let i = 0; i < 50; i++) {
    served.node.set(`/b${i}`, '');
    await served.pass();
  }
  expect(page.told).toEqual([]);
  page.unsentBytes = 0;
  await served.pass();
  expect(page.all('listing')).toHaveLength(1);
  expect(page.last('listing').rows).toHaveLength(51);
  page.unsentBytes = limits.webUnsentBytesMax + 1;
  await served.pass(limits.webUnreadMs);
  expect(page.closedFor).toBeNull();
  await served.pass(1000);
  expect(page.closedFor).toBe('the client is not reading');
});

test('keeps a slow page connected as long as it reads', async () => {
  const served = new LiveViewFixture();
  const page = served.page();
  page.ask({ kind: 'open', list: 'd/', pages: 1 });
  page.frameBytes = limits.webUnsentBytesMax + 1;
  for (let ms = 0; ms < limits.webUnreadMs + 1000; ms += limits.webTickMs) {
    page.unsentBytes = 0;
    served.node.set('/a', `${ms}`);
    await served.pass(limits.webTickMs);
  }
  expect(page.closedFor).toBeNull();
});

test('pages share a list, and closing one page does not affect the other', async () => {
  const served = new LiveViewFixture();
  served.node.set('/a', '');
  const [one, other] = [served.page(), served.page()];
  one.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  served.node.set('/b', '');
  // The second page opens the list while a change is pending.
  other.ask({ kind: 'open', list: 'd/', pages: 1 });
  await served.pass();
  expect(one.last('changes')).toMatchObject({ set: [{ name: 'b' }] });
  expect(other.last('listing').rows).toHaveLength(2);
  expect(other.all('changes')).toEqual([]);
  one.stream.onClosed();
  served.node.set('/c', '');
  await served.pass();
  expect(other.last('changes')).toMatchObject({ set: [{ name: 'c' }] });
  expect(served.node.watches.size).toBe(1);
  other.stream.onClosed();
  expect(served.node.watches.size).toBe(0);
});
