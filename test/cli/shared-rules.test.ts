// @slow
// The rules that the command line and the web view share. Each case runs through both.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { summariseBackup } from '../../src/cli/doozer/backup/status.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import type { Client, Lease } from '../../src/client/index.ts';
import type { BackupHealth } from '../../src/protocol/native/index.ts';
import type { Daemon } from '../../src/server/daemon/index.ts';
import { toBackupFacts } from '../../src/web/client/backup-facts.ts';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { eventually, until } from '../support/until.ts';
import { fetchReport } from '../web/page-client.ts';
import { createSurvey, health } from './fake-survey.ts';
import { FakeTerminal } from './fake-terminal.ts';

const nodes = new TestNodes();
const operator = 'the-operator-secret';
const headers = { authorization: `Bearer ${operator}` };
const waiting = new AbortController();
let node: Daemon;
let client: Client;
let lease: Lease;
let etcdToken = '';

beforeAll(async () => {
  node = await nodes.start('0', {
    ...{ web: '127.0.0.1:0', isWebAddressExplicit: true, etcd: '127.0.0.1:0' },
    ...{ dataDirectory: null, secrets: { rw: operator, ro: '' } },
  });
  client = await nodes.clientWith({ addresses: [node.address], secret: operator });
  lease = await client.grant(600_000);
  await eventually(async () => {
    etcdToken = (await postEtcd('auth/authenticate', { name: 'root', password: operator })).token;
    await postEtcd('kv/put', { key: btoa('ready') });
  });
});
afterAll(async () => {
  waiting.abort();
  await nodes.end();
});

async function run(words: string[], secret = operator): Promise<string> {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${node.address}&sk=${secret}` });
  expect(await doozer(words, terminal), terminal.errors).toBeLessThan(2);
  return terminal.output;
}
const runJson = async (words: string[], secret = operator) =>
  (await run(['--json', ...words], secret))
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
const readRows = async (query: object) =>
  (await fetchReport(node.webAddress, query, headers)).page?.rows ?? [];

async function send(method: string, url: string, body: string, given = headers) {
  const response = await fetch(`http://${url}`, { method, headers: given, body });
  const result = await response.json();
  expect(response.ok, JSON.stringify(result)).toBe(true);
  return result;
}

const postEtcd = (route: string, body: object) =>
  send('POST', `${node.etcdAddress}/v3/${route}`, JSON.stringify(body), {
    authorization: etcdToken,
  });

async function putEtcdKey(key: string, id: number, value: string): Promise<void> {
  await postEtcd('lease/grant', { ID: id, TTL: 600 });
  await postEtcd('kv/put', { key: btoa(key), lease: id, value: btoa(value) });
}

describe('the holders of a lock', () => {
  /** Joins the lock at `path`. The body says whether the entry should hold it. */
  type Join = (path: string, body: string) => Promise<unknown>;
  const options = (body: string) => ({ body, signal: waiting.signal });
  const plain: Join = (path, body) => client.lock(path, options(body));
  const reader: Join = (path, body) => client.readLock(path, options(body));
  const writer: Join = (path, body) => client.writeLock(path, options(body));
  const permit: Join = (path, body) => client.semaphore(path, 3, options(body));
  const candidate: Join = (path, body) => client.campaign(path, body, { signal: waiting.signal });
  const unleased: Join = (path, body) => client.createNumbered(`${path}/`, body);
  const leased: Join = async (path, body) =>
    client.createNumbered(`${path}/`, body, { lease: await client.grant(600_000) });
  const http: Join = (path, body) => send('PUT', `${node.address}/v1/tree${path}?length=9m`, body);
  const etcd =
    (id: number, name = id.toString(16)): Join =>
    (path, body) =>
      putEtcdKey(`${path.slice('/etcd'.length)}/${name}`, id, body);

  // biome-ignore format: one case per line.
  const cases: [name: string, path: string, holders: Join[], waiters: Join[], others?: Join[]][] = [
    ['a plain lock', '/lock/plain', [plain], [plain, plain]],
    ['a plain lock named "read"', '/lock/read', [plain], [plain]],
    ['a writer before readers', '/rw/writer', [writer], [reader, reader]],
    ['readers before a writer', '/rw/readers', [reader, reader], [writer, reader]],
    ['a semaphore', '/lock/permits', [permit, permit, permit], [permit]],
    ['an election', '/election/boss', [candidate], [candidate]],
    ['a lock taken over HTTP', '/lock/curl', [http], []],
    ['an etcd lock, whose oldest key holds', '/etcd/m', [etcd(255)], [etcd(16)], [etcd(17, 'abc')]],
    ['a file without a lease before a waiter', '/app/stuck', [unleased], [leased]],
    ['a file without a lease below /lock', '/lock/stuck', [unleased], []],
    ['a queue of jobs', '/app/jobs', [], [], [unleased, unleased]],
  ];

  beforeAll(async () => {
    for (const [, path, holders, waiters, others = []] of cases) {
      for (const join of holders) await join(path, 'holds');
      for (const join of waiters) {
        const count = async () => (await client.walk(`${path}/**`).toArray()).length;
        const before = await count();
        join(path, 'waits').catch(() => {});
        await until(async () => (await count()) > before, 'the waiter has joined');
      }
      for (const join of others) await join(path, 'is no entry');
    }
  });

  const listStates = async (selection: string, secret = operator, below = '') =>
    (await runJson(['locks', selection], secret))
      .filter(({ path }) => path.startsWith(below))
      .map(({ value, held }) => [value, held]);
  const [holds, waits] = [
    ['holds', true],
    ['waits', false],
  ];

  test.each(cases)('%s', async (_, path, holders, waiters) => {
    const expected = [...holders.map(() => holds), ...waiters.map(() => waits)];
    expect(await listStates('/', operator, path)).toEqual(expected);
    const subject = path.startsWith('/rw/') ? `${path}/*` : path;
    const rows = await readRows({ name: 'lock', subject });
    expect(rows.map(({ value, status }) => [value, status === 'holding'])).toEqual(expected);
  });

  test('an etcd lock waits for an older one below it', async () => {
    await etcd(48)('/etcd/outer/inner', 'holds');
    await etcd(49)('/etcd/outer', 'waits');
    expect(await listStates('/etcd/outer')).toEqual([waits, holds]);
    expect(await listStates('/etcd/outer/31=')).toEqual([waits]);
    expect(await readRows({ name: 'lock', subject: '/etcd/outer' })).toMatchObject([
      { status: 'waiting' },
    ]);
  });

  test('the page masks a secret in the value of a holder', async () => {
    await plain('/masked/migration', 'postgres://app:hunter2@db');
    const rows = await readRows({ name: 'lock', subject: '/masked/migration' });
    expect(rows).toMatchObject([{ value: 'postgres://app:(hidden)@db' }]);
  });

  test.each([
    ['/rw/writer/read', [waits, waits]],
    ['/rw/writer/read/', [waits, waits]],
    ['/rw/*/write', [waits, holds]],
    ['/lock/pl*', [holds, waits, waits]],
    ['/etcd/m/10=', [waits]],
    ['curl', [holds]],
    [
      '/app/jobs',
      [
        ['is no entry', true],
        ['is no entry', false],
      ],
    ],
  ])('doozer locks %s considers the whole lock', async (selection, expected) => {
    expect(await listStates(selection)).toEqual(expected);
  });

  test('doozer locks needs no permission outside the lock, nor for its leases', async () => {
    const id = 2 ** 52;
    await putEtcdKey(`/own/${id.toString(16)}`, id, 'holds');
    const patterns = { read: ['/rw/writer/**', '/etcd/own/**'], write: [] };
    await client.set('/ctl/access/app', accessFile(patterns, 'app.one'));
    expect(await listStates('/rw/writer', 'app.one')).toEqual([holds, waits, waits]);
    expect(await listStates('/etcd/own', 'app.one')).toEqual([holds]);
  });
});

test('the kind of a lease', async () => {
  await client.set('/kinds/lease', '', { lease });
  await send('PUT', `${node.address}/v1/tree/kinds/http?length=9m`, 'x');
  await putEtcdKey('/kinds', 99, '');
  const toKinds = (rows) => Object.fromEntries(rows.map(({ id, kind }) => [id, kind]));
  const kinds = toKinds(await readRows({ name: 'leases' }));
  expect(toKinds(await runJson(['lease', 'list']))).toMatchObject(kinds);
  const kindAt = async (path: string) => kinds[(await client.get(path))?.lease];
  const paths = ['/kinds/lease', '/kinds/http', '/etcd/kinds='];
  expect(await Promise.all(paths.map(kindAt))).toEqual(['lease', 'lease', 'etcd']);
  expect(Object.values(kinds)).toContain('session');
});

const instance = (more: object = {}): string =>
  JSON.stringify({ address: '10.0.0.1:80', static: true, ...more });
const shadowed = 'gets no requests: another instance drains';

test.each([
  ['failing', { a: instance({ state: 'failing', reason: 'status 503' }) }, 'status 503'],
  ['unleased', { a: '{"address":"10.0.0.1:80"}' }, 'it has no lease'],
  ['weight', { a: instance(), 'a.weight': 'x' }, 'its weight file is ignored'],
  ['drained', { a: instance(), b: instance({ state: 'draining' }) }, shadowed],
  ['out', { a: instance(), b: instance(), 'b.weight': '0' }, shadowed],
])('the problem of an instance: %s', async (service, files, reason) => {
  for (const [name, body] of Object.entries(files))
    await client.set(`/service/${service}/${name}`, body);
  expect(await run(['services', service, 'a'])).toContain(reason);
  expect((await readRows({ name: 'service', subject: service }))[0].reason).toContain(reason);
});

test('the host of a route', async () => {
  for (const name of ['+.shop', 'shop']) await client.set(`/route/${name}`, '{"/":"web"}');
  const expected = [{ host: '*.shop' }, { host: 'shop' }];
  expect(await runJson(['route'])).toMatchObject(expected);
  expect(await readRows({ name: 'routes' })).toMatchObject(expected);
});

test.each<[Partial<BackupHealth>, string, string]>([
  [{}, 'current', 'healthy'],
  [{ newestMs: null }, 'starting', 'degraded'],
  [{ behindMs: 60_000 }, 'behind', 'degraded'],
  [{ trouble: 'overdue' }, 'behind', 'degraded'],
  [{ proofTrouble: 'corrupt' }, 'unrestorable', 'degraded'],
  [{ state: 'standby' }, 'standby', 'unhealthy'],
  [{ state: 'failing', trouble: 'no space' }, 'failing', 'unhealthy'],
  [{ state: 'stopped' }, 'stopped', 'unhealthy'],
])('the backup of a single node with %j is %s', (changes, status, verdict) => {
  const backup: BackupHealth = {
    ...{ store: '/backup', keyFingerprint: null, state: 'copying', newestMs: 1000, behindMs: 0 },
    ...{ trouble: null, provedMs: null, restoreMs: null, proofTrouble: null, ...changes },
  };
  const reported = health(0, { backup, clockMs: 3000, replica: null, protocol: 6 });
  expect(toBackupFacts(reported, true).status).toBe(status);
  expect(summariseBackup(createSurvey(reported)).verdict).toBe(verdict);
});
