// The history drops the files that come and go in a directory before the only versions of others, and says so.
import { expect, test } from 'vitest';
import { Glob } from '../../../src/core/paths/glob.ts';
import { newestVersion } from '../../../src/core/tree/index.ts';
import { count, del, Site, set, together } from './site.ts';

const named = '1:0000000a';
const oldest = { unit: 'oldest', allowsBusyGaps: true };

function createSite() {
  const site = new Site(newestVersion, { eventBytesMax: 200_000 });
  site.apply(set('/config'));
  return site;
}

let orderCount = 0;

/** Takes an order as docs/first-service.md would without a queue, and returns its path. */
function order(site, tenant = 'acme') {
  const path = `/orders/${tenant}/${orderCount++}`;
  site.apply(together(set(`/seen/${orderCount}`, 0, { ttlMs: 1e9 }), set(path)), /^\/seen/);
  return path;
}

function ship(site, path) {
  site.apply(together(del(path), count(`/unbilled/${path.split('/')[2]}`)));
}

function churn(site, times, tenantCount = 1) {
  for (let i = 0; i < times; i++) ship(site, order(site, `t${i % tenantCount}`));
}

const listPaths = (site, glob) =>
  site.read({ ...oldest, glob: new Glob(glob) }).events.map(({ kind, path }) => `${kind} ${path}`);

test.each([1, 30])(
  'the orders of %i tenants leave other files alone, and a gap covers each dropped write',
  (tenantCount) => {
    const site = createSite();
    churn(site, 1000, tenantCount);
    site.restart();
    churn(site, 1000, tenantCount);

    expect(listPaths(site, '/config')).toEqual(['set /config']);
    const { busyGaps, events } = site.read(oldest);
    const found = new Set(events.map(({ revision }) => revision));
    const missing = site.model.filter(
      ({ event, isRoutine }) => !isRoutine && !found.has(event.revision),
    );
    const isReported = ({ event: { path, revision } }) =>
      busyGaps.some(
        (gap) =>
          [path, path.replace(/[^/]+$/, '...')].includes(gap.path) &&
          gap.first <= revision &&
          revision <= gap.last,
      );
    expect(missing.length).toBeGreaterThan(4000);
    expect(missing.filter((write) => !isReported(write))).toEqual([]);
    expect(busyGaps.length).toBeLessThan(3 * tenantCount);
  },
);

test('only a reader that may match a file of the directory meets its gap', () => {
  const site = createSite();
  churn(site, 500);
  const read = (glob) => site.read({ unit: 'revision', after: 1, glob: new Glob(glob) });
  for (const glob of ['/orders/**', '/orders/t0/7', '/orders/*/1*'])
    expect(read(glob)).toBe('compacted');
  for (const glob of ['/config', '/orders/t1/**', '/orders/t0/archive/**'])
    expect(read(glob)).not.toBe('compacted');
});

test("a backlog leaves other files alone, and an operator's deletion of it stays", () => {
  const site = createSite();
  churn(site, 50);
  const backlog = Array.from({ length: 1000 }, () => order(site, 't0'));
  const removed = backlog.splice(0, 20);
  for (const path of removed) site.apply(del(path), /^$/, named);
  for (const path of backlog) ship(site, path);
  churn(site, 500);

  expect(listPaths(site, '/config')).toEqual(['set /config']);
  const kept = site.read(oldest).events.filter(({ source }) => source.tag === named);
  expect(kept.map(({ path, previous }) => [path, previous.file.body.length])).toEqual(
    removed.map((path) => [path, 1]),
  );
});

test('a program that empties a directory which it has loaded, or deletes an old file, can be undone', () => {
  const site = createSite();
  site.apply(set('/orders/t0/old'));
  site.seconds += 3600;
  const loaded = Array.from({ length: 50 }, (_, i) => `/catalogue/${i}`);
  for (const path of loaded) site.apply(set(path));
  for (const path of loaded) site.apply(del(path));
  churn(site, 50);
  site.apply(del('/orders/t0/old'));
  churn(site, 1000);

  expect(listPaths(site, '/catalogue/*').length).toBe(100);
  expect(listPaths(site, '/orders/t0/old')).toEqual([
    'set /orders/t0/old',
    'delete /orders/t0/old',
  ]);
});

test('one file that comes and goes does not make its directory busy', () => {
  const site = createSite();
  for (let i = 0; i < 1000; i++) site.apply(i % 2 ? del('/flag') : set('/flag'));
  expect(site.read(oldest).busyGaps.map(({ path }) => path)).toEqual(['/flag']);
});

test("the work of a queue leaves other files alone without a gap, and an operator's deletion stays", () => {
  const site = createSite();
  const jobs = Array.from({ length: 1000 }, (_, i) => `/hooks/.queue/ready/~${i}`);
  for (const path of jobs)
    site.apply(together(set(path), set('/hooks/.queue/marker'), count('/n')));
  site.apply(del(jobs[0]), /^$/, named);
  site.restart();
  for (const path of jobs.slice(1)) site.apply(del(path));

  const { busyGaps = [], events } = site.read(oldest);
  expect([busyGaps, events.slice(0, 2).map(({ path }) => path)]).toEqual([
    [],
    ['/config', jobs[0]],
  ]);
});
