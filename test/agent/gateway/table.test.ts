import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { wildcardLabel } from '../../../src/core/services/index.ts';
import { cluster, createTable, createWalkedFile } from './support/tables.ts';

const web = { address: '10.0.0.5:80' };

test("routes by the host's own routes, then by service name, then by the default routes", () => {
  const { table } = createTable({
    '/service/web/a': web,
    '/route/shop.example': { '/': 'shop', '/api': { service: 'api', tag: 'blue' } },
    '/route/-': { '/': 'other' },
  });
  expect(table.findRoute('shop.example', '/x')).toEqual({ service: 'shop', tag: null });
  expect(table.findRoute('shop.example', '/api/1')).toEqual({ service: 'api', tag: 'blue' });
  expect(table.findRoute('web.localhost', '/', () => true)).toEqual({ service: 'web', tag: null });
  expect(table.findRoute('web.service.doozer', '/', () => true)).toEqual({
    service: 'web',
    tag: null,
  });
  expect(table.findRoute('a.web.service.doozer', '/', () => true)).toEqual({
    service: 'other',
    tag: null,
  });
});

test('leaves the paths that a host does not route to its wildcards and the default', () => {
  const { table } = createTable({
    '/route/www.shop.example': { '/.well-known/acme-challenge': 'acme' },
    [`/route/${wildcardLabel}.shop.example`]: { '/app': 'shop' },
    '/route/-': { '/': 'other' },
  });
  const paths = ['/.well-known/acme-challenge/1', '/app/cart', '/'];
  const services = paths.map((path) => table.findRoute('www.shop.example', path)?.service);
  expect(services).toEqual(['acme', 'shop', 'other']);
});

test('logs invalid routes and does not route their host', () => {
  const { lines, table } = createTable({
    '/route/shop.example': '{"/":7}',
    '/route/-': { '/': 'other' },
  });
  expect(table.findRoute('shop.example', '/')).toBeNull();
  expect(lines).toEqual([expect.stringMatching(/^error ignoring routes .*shop\.example/)]);
});

test('ignores the newest host beyond the limit, whatever its name', () => {
  const { table } = createTable({});
  const files = Array.from({ length: limits.routeHostsMax + 1 }, (_, n) => ({
    ...createWalkedFile(`/route/h${n}.example`, { '/': 'shop' }),
    created: 20_000 - n,
  }));
  table.applyRoutes({ kind: 'all', files });
  expect(table.findRoute('h0.example', '/')).toBeNull();
  expect(table.findRoute(`h${limits.routeHostsMax}.example`, '/')).not.toBeNull();
});

test('logs and ignores routes for a host in upper case', () => {
  const { lines, table } = createTable({ '/route/Shop.Example': { '/': 'shop' } });
  expect(table.findRoute('shop.example', '/')).toBeNull();
  expect(lines).toEqual([expect.stringMatching(/^error ignoring routes .*lower case/)]);
});

test('the table counts as up to date only after the current cluster has sent both services and routes', () => {
  const { clock, table, tell } = createTable({ '/service/web/a': web });
  expect(table.isLoaded).toBe(true);
  expect(table.ageMs).toBe(0);
  table.setCluster({ ...cluster, epoch: '2' });
  table.markCurrentAt(clock.now() + 5);
  expect(table.ageMs).toBe(0);
  tell();
  table.markCurrentAt(clock.now() + 5);
  expect(table.ageMs).toBe(-5);
});

test('notifies a listener of each change until it unsubscribes', () => {
  const { remove, set, table } = createTable({ '/service/web/a': web });
  let calls = 0;
  const end = table.onChange(() => calls++);
  set('/service/web/b', { address: '10.0.0.6:80' });
  expect(table.endpoints('web')?.map(({ id }) => id)).toEqual(['a', 'b']);
  remove('/service/web/a');
  expect(table.endpoints('web')?.map(({ id }) => id)).toEqual(['b']);
  expect(calls).toBe(2);
  end();
  remove('/service/web/b');
  expect(calls).toBe(2);
  // Both stay for their grace period, because neither was draining and no other instance exists.
  expect(table.endpoints('web')?.map(({ id }) => id)).toEqual(['a', 'b']);
});

test('expires a vanished instance even if its service is never looked up', async () => {
  const { clock, remove, table } = createTable({
    '/service/web/a': web,
    '/service/db/a': { address: '10.0.0.6:80' },
  });
  remove('/service/web/a');
  expect(table.toSavedTable(0)?.lapsing).toHaveLength(1);
  expect(table.list()).toHaveLength(2);
  await clock.advance(limits.serviceLengthMs);
  expect(table.toSavedTable(0)?.lapsing).toEqual([]);
  expect(table.list()).toMatchObject([['db', [{ id: 'a' }]]]);
});
