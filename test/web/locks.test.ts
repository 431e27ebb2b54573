import { once } from 'node:events';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../src/base/index.ts';
import type { DaemonOptions } from '../../src/server/daemon/index.ts';
import { openReport } from '../../src/web/client/report-reader.ts';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { eventually } from '../support/until.ts';
import { fetchReport, openPageClient, toQuery } from './page-client.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const operator = 'the-operator-secret';
const lengthMs = 600_000;

const toHeaders = (secret: string) => (secret === '' ? {} : { authorization: `Bearer ${secret}` });

async function startNode(options: Partial<DaemonOptions>) {
  const usual = options.secrets?.rw ?? '';
  const node = await nodes.start('0', {
    web: '127.0.0.1:0',
    isWebAddressExplicit: true,
    ...options,
  });
  const connect = (secret: string) => nodes.clientWith({ addresses: [node.address], secret });
  const call = async (method: string, url: string, secret = usual, body?: string) => {
    const headers = toHeaders(secret);
    const response = await fetch(`http://${url}`, { method, headers, ...(body && { body }) });
    return { status: response.status, ...((await response.json()) as object) };
  };
  const read = (query: object, secret = usual) =>
    fetchReport(node.webAddress, query, toHeaders(secret));
  return { node, connect, call, read, client: await connect(usual) };
}

test('recognises each kind of lock, and ignores files that only resemble one', async () => {
  const { node, client, call, read } = await startNode({ etcd: '127.0.0.1:0' });
  const lease = await client.grant(lengthMs);
  await client.campaign('/election/boss', 'a', { lease });
  await client.lock('/lock/read', { lease });
  await client.readLock('/data', { lease });
  await client.readLock('/data', { lease });
  await client.createNumbered('/data/write/', '', { lease });
  await client.createNumbered('/data/read/', '', { lease });
  await call('PUT', `${node.address}/v1/tree/lock/curl?length=10m`, '', 'me');
  await client.createNumbered('/jobs/', 'no lease');
  await client.set('/other/0000000000000001', 'not its revision', { lease });
  const etcd = (route: string, body: object) =>
    call('POST', `${node.etcdAddress}/v3/${route}`, '', JSON.stringify(body));
  // The key with the higher name is older, so it holds the lock.
  for (const id of [255, 16]) {
    const grant = () => etcd('lease/grant', { ID: id, TTL: 600 });
    await eventually(async () => expect((await grant()).status).toBe(200));
    await etcd('kv/put', { key: btoa(`/mutex/${id.toString(16)}`), lease: id });
  }
  await etcd('kv/put', { key: btoa('/plain/key'), lease: 16 });
  expect((await read({ name: 'locks' })).page?.rows).toMatchObject([
    { path: '/data', kind: 'read-write', holders: 2, waiters: 2 },
    { path: '/election/boss', kind: 'election', holder: { value: 'a', lease: lease.id } },
    { path: '/etcd/mutex', kind: 'etcd', waiters: 1, holder: { path: '/etcd/mutex/ff=' } },
    { path: '/lock/curl', kind: 'http', holder: { guard: { compare: 'changed' } } },
    { path: '/lock/read', kind: 'lock', holder: { guard: { compare: 'created' } } },
  ]);
  expect((await read({ name: 'lock', subject: '/data/*' })).page?.rows).toMatchObject([
    { mode: 'read', status: 'holding' },
    { mode: 'read', status: 'holding' },
    { mode: 'write', status: 'waiting' },
    { mode: 'read', status: 'waiting' },
  ]);
  expect((await read({ name: 'leases', search: 'plain/key' })).page?.rows).toMatchObject([
    { kind: 'etcd', etcdId: '10', files: 2 },
  ]);
});

test('a limited client sees and revokes only its own leases', async () => {
  const { node, client, connect, call, read } = await startNode({
    secrets: { rw: operator, ro: '' },
  });
  const patterns = { read: ['/route/*', '/service/db/a'], write: ['/app/**'] };
  await client.set('/ctl/access/app', accessFile(patterns, 'app.one'));
  const own = await (await connect('app.one')).grant(lengthMs);
  await client.set('/app/file', '', { lease: own });
  await client.set('/private', '', { lease: own });
  const other = await client.lock('/app/lock', { lengthMs });
  const asApp = async (query: object) => (await read(query, 'app.one')).page?.rows;
  expect(await asApp({ name: 'leases', status: 'lease' })).toMatchObject([
    { id: own.id, paths: ['/app/file'] },
  ]);
  expect(await asApp({ name: 'leases', search: 'private' })).toEqual([]);
  expect(await asApp({ name: 'lease', subject: String(own.id) })).toEqual(['/app/file']);
  expect(await asApp({ name: 'lease', subject: String(other.lease.id) })).toEqual([]);
  expect(await asApp({ name: 'locks' })).toMatchObject([{ holder: { lease: null } }]);
  // Without permission to read a whole service, it is neither healthy nor missing.
  await client.set('/service/db/a', '{"address":"10.0.0.1:80","static":true}');
  await client.set('/route/shop', '{"/":"web"}');
  for (const name of ['services', 'routes'])
    expect(await asApp({ name })).toMatchObject([{ status: 'unknown' }]);

  const revoke = (id: number | string, secret = 'app.one') =>
    call('DELETE', `${node.address}/v1/leases/${id}`, secret);
  expect(await revoke(other.lease.id)).toMatchObject({ status: 409, code: 'ERR_NO_LEASE' });
  for (const id of ['0', '-1', '1.5', '1e3', '9'.repeat(20)])
    expect(await revoke(id)).toMatchObject({ status: 400, effect: 'none' });
  expect(await revoke(own.id)).toMatchObject({ status: 200, lease: own.id });
  expect(await client.get('/app/file')).toBe(null);
  expect(await revoke(own.id)).toMatchObject({ status: 409 });
  expect(await revoke(other.lease.id, operator)).toMatchObject({ status: 200 });
});

test('shows a shared job as one entry, with the shards of each worker', async () => {
  const { client, read } = await startNode({});
  const path = '/jobs/api-token';
  const task = ({ signal }) => once(signal, 'abort');
  await client.lock(`${path}/.share/2`, { lengthMs });
  void client.share(path, 4, task, { name: 'w1', lengthMs });
  await eventually(async () =>
    expect((await read({ name: 'job', subject: path })).workers).toMatchObject([
      { name: 'w1', shards: '0-1,3' },
    ]),
  );
  expect((await read({ name: 'locks' })).page.rows).toMatchObject([
    { path, kind: 'share', holders: 1 },
  ]);
  const search = async (text) =>
    (await read({ name: 'job', subject: path, search: text })).page.rows.map(({ name }) => name);
  expect([await search('1'), await search(`pid ${process.pid}`)]).toEqual([['1'], ['0', '1', '3']]);
});

test('lists a job that no process works on, but no finished step', async () => {
  const { client, read } = await startNode({});
  await client.once('/migrations/42', () => {});
  const stop = new AbortController();
  const task = ({ save }) => save('').then(() => stop.abort());
  await client.share('/deep/down/job', 1, task, { lengthMs, signal: stop.signal });
  await client.set('/app/.env', 'A=1');
  expect((await read({ name: 'jobs' })).page.rows).toMatchObject([
    { path: '/deep/down/job', state: 'no process', shards: 1, processes: [] },
  ]);
  expect((await read({ name: 'job', subject: '/deep/down/job' })).page.rows).toMatchObject([
    { name: '0', worker: null, savedMs: expect.any(Number) },
  ]);
});

test('finds the locks of more directories than it lists', async () => {
  const { node, client, read } = await startNode({});
  const lease = await client.grant(lengthMs);
  const count = limits.webLockDirectoriesMax + 1;
  for (let i = 0; i < count; i++) await client.lock(`/app/locks/${i}/one`, { lease });
  expect(await (await fetch(`http://${node.webAddress}/$lock-directories`)).json()).toEqual([
    '/app/locks',
  ]);
  expect((await read({ name: 'locks' })).page.total).toBe(count);
});

test('walks the locks again only after one has changed', async () => {
  const { node, client } = await startNode({});
  const source = await openPageClient(node.webAddress);
  onTestFinished(() => source.client.close());
  const query = toQuery({ name: 'locks' });
  const read = openReport(source, query);
  const listPaths = async () => (await read(query)).page.rows.map(({ path }) => path);
  const first = await client.lock('/lock/a', { lengthMs });
  await client.lock('/app/b', { lengthMs });
  expect(await listPaths()).toEqual(['/app/b', '/lock/a']);
  const walk = vi.spyOn(source.client, 'walk');
  await client.set('/other', '');
  expect(await listPaths()).toEqual(['/app/b', '/lock/a']);
  expect(walk).not.toHaveBeenCalled();
  await first.release();
  await client.lock('/app/c', { lengthMs });
  expect(await listPaths()).toEqual(['/app/b', '/app/c']);
});
