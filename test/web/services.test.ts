import { afterEach, expect, test, vi } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { openReport } from '../../src/web/client/report-reader.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { toQuery } from './page-client.ts';

/** The body of a static instance, which needs no lease. */
const instance = (n: number, more: object = {}): string =>
  JSON.stringify({ address: `10.0.${n >> 8}.${n & 255}:80`, static: true, ...more });
const failing = { state: 'failing', reason: 'GET /health: 503' };

const nodes = new TestNodes();
afterEach(() => nodes.end());

async function serve(files: Record<string, string>) {
  const client = await nodes.client(await nodes.start('0', { dataDirectory: null }));
  for (const [name, body] of Object.entries(files)) await client.set(name, body);
  return client;
}

/** Returns a function that reads the report again. */
function follow(client, query) {
  const read = openReport({ client, isRestricted: false }, toQuery(query));
  return () => read(toQuery(query));
}

test('calls a service healthy only if a passing instance gets requests and none has a problem', async () => {
  const client = await serve({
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
  const report = follow(client, { name: 'services' });
  expect((await report()).page.rows.map(({ status }) => status)).toEqual([
    ...['healthy', 'degraded', 'degraded'],
    ...['failing', 'unavailable', 'unavailable'],
  ]);
  await client.set('/service/b/2', instance(2));
  expect((await report()).page.rows[1]).toMatchObject({
    status: 'healthy',
    states: { passing: 2 },
  });
});

test('lists instances with their reasons and weights', async () => {
  const client = await serve({
    '/service/web/a': instance(1, { version: '1.2', tags: ['blue'] }),
    '/service/web/b': instance(2, failing),
    '/service/web/c': '{"address":"10.0.0.3:80"}',
    '/service/web/d': instance(4),
    '/service/web/d.weight': '0',
    '/service/web/e': instance(4),
  });
  const report = follow(client, { name: 'service', subject: 'web' });
  expect((await report()).page.rows).toMatchObject([
    { status: 'passing', address: '10.0.0.1:80', version: '1.2', tags: ['blue'], weight: 100 },
    { status: 'failing', reason: 'GET /health: 503', weightRevision: 0 },
    { status: 'ignored', reason: expect.stringContaining('no lease') },
    {
      status: 'out',
      weight: 0,
      weightRevision: (await client.get('/service/web/d.weight')).revision,
    },
    { status: 'passing', reason: expect.stringContaining('gets no requests') },
  ]);
});

test('shows a deleted instance as gone while it is a fallback, unless it drained first', async () => {
  const client = await serve({
    '/service/web/a': instance(1, { lengthMs: 600_000 }),
    '/service/web/b': instance(2),
  });
  const report = follow(client, { name: 'service', subject: 'web' });
  await report();
  await client.delete('/service/web/a');
  await client.set('/service/web/b', instance(2, { state: 'draining' }));
  await client.delete('/service/web/b');
  expect((await report()).page.rows).toMatchObject([{ id: 'a', status: 'gone' }]);
  expect((await report()).service?.status).toBe('failing');
  vi.spyOn(performance, 'now').mockReturnValueOnce(performance.now() + 700_000);
  expect(await report()).toMatchObject({ service: null, page: { rows: [] } });
});

test('searches beyond the first page, and pages through every row', async () => {
  const client = await serve({});
  const names = Array.from({ length: 250 }, (_, i) => `s${1000 + i}`);
  for (const name of names) await client.set(`/service/${name}/i`, instance(1));
  const tags = [...names, 'Canary'];
  await client.set('/service/s1249/late', instance(2, { ...failing, tags }));
  const find = async (query: object) =>
    (await follow(client, { name: 'services', ...query })()).page;
  for (const query of [{ search: ' cANARY s1249 ' }, { search: '0.2:80' }, { status: 'degraded' }])
    expect((await find(query)).rows.map(({ name }) => name)).toEqual(['s1249']);
  expect(await find({ search: 'canary', status: 'healthy' })).toMatchObject({
    total: 0,
    statuses: { degraded: 1 },
  });
  const seen: string[] = [];
  for (let after: string | null = ''; after !== null;) {
    const page = await find({ after });
    expect(page).toMatchObject({ total: 250, offset: seen.length });
    seen.push(...page.rows.map(({ name }) => name));
    after = page.next;
  }
  expect(seen).toEqual(names);
});

test('marks routes to a missing service or tag, and invalid route files', async () => {
  const client = await serve({
    '/service/web/a': instance(1, { tags: ['blue'] }),
    '/service/web/b': instance(2, { ...failing, tags: ['red'] }),
    '/route/+.shop': '{"/":{"service":"web","tag":"blue","sticky":true}}',
    '/route/a':
      '{"/":"api","/g":{"service":"web","tag":"green"},"/r":{"service":"web","tag":"red"}}',
    '/route/b': 'web',
  });
  const report = follow(client, { name: 'routes' });
  expect((await report()).page.rows).toMatchObject([
    { host: '*.shop', status: 'healthy', options: ['sticky'] },
    { service: 'api', status: 'missing', reason: 'the service is not registered' },
    { prefix: '/g', status: 'missing', reason: 'no instance has this tag' },
    { prefix: '/r', status: 'failing' },
    { host: 'b', status: 'invalid', reason: expect.stringContaining('not valid JSON') },
  ]);
});

test('reads the services again after missing changes', async () => {
  const client = await serve({ '/service/web/a': instance(1) });
  const report = follow(client, { name: 'services' });
  await report();
  await client.delete('/service/web/a');
  await client.set('/service/db/a', instance(1));
  const watch = () => {
    throw new ClusterError('ERR_COMPACTED', 'compacted');
  };
  Object.defineProperty(client, 'watch', { value: watch });
  expect((await report()).page.rows[0].name).toBe('db');
});

test.each(['service', 'lock', 'lease', 'usage'])(
  'the %s with an invalid name has no rows',
  async (name) => {
    const source = { client: await serve({}), listLockDirectories: async () => [] };
    const query = toQuery({ name, subject: '../ é' });
    expect((await openReport(source, query)(query)).page.rows).toEqual([]);
  },
);
