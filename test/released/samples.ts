// The checks of the formats that releases up to 0.3.0 introduced.

import { once } from 'node:events';
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { connect } from '../../src/client/connect/index.ts';
import { newestVersion } from '../../src/core/tree/index.ts';
import { eventually } from '../support/until.ts';
import { isStable, parseLines, sha256, survivesRestore } from './sample-support.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, ...options, run });

const secret = 'released-operator';
const withSecret = { since: '0.2.0', env: { DOOZER_RWSECRET: secret } };
const key = '-backup-key store-encrypted.key';
const doozer = (sandbox, line) =>
  sandbox.run('current', `doozer -a doozer:?ca=127.0.0.1:15150&sk=${secret} ${line}`);
/** An encrypted store has the objects of a plain one inside, and other samples restore plain backups. */
const tierByStore = {
  'store-plain': { isSlow: true },
  'store-encrypted': { isMain: true },
  'keep-plain': { isSlow: true },
};
const recordsWriters = ({ version }) => version !== '0.1.0';

sample(
  'three nodes have every file at its revision, and continue at the latest behaviour version',
  { needs: ['29146', '29147', '29148'] },
  async (sandbox) => {
    const ports = [29146, 29147, 29148];
    const clients = await Promise.all(ports.map((port) => sandbox.open('released', port, port)));
    const expected = sandbox
      .lines('expected-find.jsonl')
      .map((line) => JSON.parse(line))
      .filter(({ kind, path }) => kind === 'file' && isStable(path))
      .map(({ path, revision, size }) => [path, revision, size]);
    for (const client of clients) {
      const files = (await client.walk('/**').toArray()).filter(({ path }) => isStable(path));
      expect(files.map(({ path, revision, body }) => [path, revision, body.length])).toEqual(
        expected,
      );
      expect((await client.get('/config/key-1')).text()).toBe('value 1');
      expect((await client.get('/big')).text()).toBe('x'.repeat(300_000));
      if (recordsWriters(sandbox)) await sandbox.expectFiles(client, 'released');
    }

    const expectEtcdData = async () => {
      for (const port of sandbox.hasEtcd ? ports : [])
        await (await sandbox.openEtcd(port)).expectAll('released');
    };
    await expectEtcdData();

    const [client, other] = clients;
    const by = { name: '', address: '127.0.0.1', time: expect.any(Number) };
    await client.set('/after', 'x');
    expect(await other.get('/after')).toMatchObject({ by });
    const isBehind = (sandbox.isSince('0.11.0') ? 9 : 8) < newestVersion;
    await eventually(async () => expect((await client.admin.health()).upgradeWaits).toBe(isBehind));
    await eventually(() => client.admin.finishUpgrade());
    await eventually(async () => expect((await client.admin.health()).upgradeWaits).toBe(false));
    expect((await other.get('/big')).text()).toBe('x'.repeat(300_000));
    await expectEtcdData();
    if (sandbox.hasEtcd) await sandbox.expectHeldLocks(client, ports[0]);
  },
);

sample(
  'a single node loads its snapshot and the log after it',
  { needs: ['lone'], isMain: true },
  async (sandbox) => {
    const client = await sandbox.open('lone', 29149, 'lone');
    const printed = sandbox.lines('expected-lone.txt');
    const files = printed.filter((path) => !printed.some((file) => dirname(file) === path));
    const found = (await client.walk('/**').toArray()).map(({ path }) => path);
    expect(found.filter(isStable)).toEqual(files.filter(isStable));
    expect((await client.get('/before/key-3')).text()).toBe('value 3');
    expect((await client.get('/after/key-5')).text()).toBe('value 5');
    if (recordsWriters(sandbox)) await sandbox.expectFiles(client, 'lone');
    const revision = Number(sandbox.read('expected-lone.rev'));
    expect(await client.set('/after/all', 'more', { ifAbsent: true })).toBeGreaterThan(revision);
  },
);

/** Starts `full` or its replica, from the stored configuration file if the release has one. */
function startStored(sandbox, configFile, flags, port) {
  // The files name the secret, and a variable would override them.
  const env = sandbox.hasEtcd ? { DOOZER_RWSECRET: undefined } : {};
  const own = `-c full -l 127.0.0.1:${port} -w false ${flags}`;
  sandbox.start('current', `doozerd ${sandbox.hasEtcd ? `--config ${configFile}` : own}`, env);
}

function openFull(sandbox) {
  startStored(sandbox, 'full.yaml', '--data-dir full', 15150);
  return sandbox.client('127.0.0.1:15150');
}

async function expectFullEtcdData(sandbox, client) {
  await (await sandbox.openEtcd(15150)).expectAll('full');
  expect((await doozer(sandbox, '-json etcd history-limit')).out).toBe(
    sandbox.read('expected-full-etcd-limit.json'),
  );
  const [[name, own], [otherName, otherSecret]] = sandbox
    .lines('etcd-secrets.txt')
    .map((line) => line.split(' '));
  const owner = await sandbox.openEtcd(15150, own, name);
  const { kvs } = await owner.call('kv/range', { key: btoa('/own/leased') });
  const lease = { ID: kvs[0].lease };
  const other = await sandbox.openEtcd(15150, otherSecret, otherName);
  await expect(other.call('lease/revoke', lease)).rejects.toThrow('permission denied');
  await owner.call('lease/revoke', lease);
  expect(await client.get('/etcd/own/leased=')).toBeNull();
}

export async function expectHigherKeys(sandbox, client, name) {
  const given = sandbox.lines(`given-keys-${name}.txt`).map((line) => line.split(' '));
  for (const [space, last] of new Map(given)) {
    const next = await client.keys(space).next();
    expect(next > (typeof next === 'number' ? Number(last) : last), `${space} ${next}`).toBe(true);
  }
}

sample(
  'a node keeps its keys, secrets, leases, locks, services and routes',
  { ...withSecret, needs: ['full'] },
  async (sandbox) => {
    const client = await openFull(sandbox);
    await sandbox.expectFiles(client, 'full');
    if (sandbox.isSince('0.7.0')) {
      const { recordedReplicas } = await client.admin.health();
      expect(recordedReplicas).toMatchObject([{ address: '127.0.0.1:15151' }]);
    }
    if (existsSync(sandbox.path('expected-full-leases.jsonl'))) {
      const leases = (await client.admin.leases()).filter(
        ({ lengthMs }) => lengthMs === 86_400_000,
      );
      expect(leases).toEqual(
        sandbox.lines('expected-full-leases.jsonl').map((line) => JSON.parse(line)),
      );
    }
    if (sandbox.hasEtcd) {
      await expectFullEtcdData(sandbox, client);
      await sandbox.expectHeldLocks(client, 15150);
    }
    const keys = await doozer(sandbox, '-json keys');
    expect(keys.out, keys.err).toBe(sandbox.read('expected-full-keys.txt'));
    // `usable` counts a route's instances, and is not stored.
    const readRoutes = (text) => parseLines(text).map(({ usable: _, ...route }) => route);
    expect(readRoutes((await doozer(sandbox, '-json route')).out)).toEqual(
      readRoutes(sandbox.read('expected-full-routes.txt')),
    );
    await expectHigherKeys(sandbox, client, 'full');
    for (const [name, own] of sandbox.lines('secrets.txt').map((line) => line.split(' '))) {
      if (own === secret) continue;
      const named = await sandbox.client('127.0.0.1:15150', own);
      const { lease } = await named.get(`/${name}/leased`);
      expect(await named.renew(lease)).toBeGreaterThan(0);
      await named.set(`/${name}/version`, 'next');
      await expect(named.set('/big', '')).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
    }
    for (const suffix of ['', '-2']) {
      expect(await client.tryLock(`/locks/held${suffix}`)).toBeNull();
      const [web, api] = await Promise.all(['web', 'api'].map((it) => client.service(it + suffix)));
      expect(web.pick()).toMatchObject({ id: 'fixed', weight: 50, ports: { metrics: 15161 } });
      expect(api.pick()).toMatchObject({ id: 'leased', tags: ['green'] });
    }
  },
);

sample(
  'a replica serves reads from its stored state, and then follows the cluster',
  { ...withSecret, needs: ['replica', 'full'] },
  async (sandbox) => {
    const address = '127.0.0.1:15151';
    startStored(sandbox, 'replica.json', '-replica -a 127.0.0.1:15150 --data-dir replica', 15151);
    await eventually(async () => {
      const own = await connect({ addresses: [address], onlyThese: true, secret });
      const file = await own.get('/config/key-1', { local: true }).finally(() => own.close());
      expect(file.text()).toBe('value 1');
    });
    const client = await openFull(sandbox);
    const replica = await sandbox.client(address);
    await sandbox.expectFiles(replica, 'full');
    if (sandbox.hasEtcd) await (await sandbox.openEtcd(15151)).expectAll('full');
    await client.set('/new', 'x');
    expect((await replica.get('/new')).text()).toBe('x');
  },
);

sample(
  'a gateway routes requests from its cached service table while the cluster is down',
  { ...withSecret, needs: [] },
  async (sandbox) => {
    const instance = createServer((request, response) => response.end(request.url));
    await once(instance.listen(15160, '127.0.0.1'), 'listening');
    onTestFinished(() => instance.close());
    sandbox.start(
      'current',
      'doozer -a 127.0.0.1:15150 gateway -l 127.0.0.1:15152 -admin 127.0.0.1:15153 -table gateway-table',
    );
    const request = async (host, path) => {
      const options = { host: '127.0.0.1', port: 15152, path, headers: { host }, agent: false };
      const [response] = await once(get(options), 'response');
      const isSticky = 'set-cookie' in response.headers;
      return [response.statusCode, response.headers.location ?? (await text(response)), isSticky];
    };
    for (const line of sandbox.lines('expected-full-routes.txt')) {
      const { host, path, service, https, strip, sticky = false } = JSON.parse(line);
      const expected = https
        ? [308, `https://${host}${path}`, false]
        : [200, strip ? '/' : path, sticky];
      const name = host.replace('*', 'any');
      await eventually(async () => expect(await request(name, path)).toEqual(expected));
      expect(await request(`${service}.localhost`, '/')).toEqual([200, '/', false]);
    }
  },
);

sample(
  'a node whose cluster has started a second epoch has its files and keys',
  { ...withSecret, needs: ['successor'] },
  async (sandbox) => {
    const client = await sandbox.open('full', 15154, 'successor');
    await sandbox.expectFiles(client, 'successor');
    if (sandbox.hasEtcd) await (await sandbox.openEtcd(15154)).expectAll('successor');
    await expectHigherKeys(sandbox, client, 'successor');
  },
);

for (const [store, expected, flags] of [
  ['store-plain', 'store-plain', ''],
  ['store-encrypted', 'full', ` ${key}`],
  ['store-two-epochs', 'successor', ` ${key}`],
])
  sample(
    `${store} is restored`,
    { ...withSecret, needs: [store], ...tierByStore[store] },
    async (sandbox) => {
      const { client, port } = await sandbox.restore('full', store, flags);
      await sandbox.expectFiles(client, expected, survivesRestore);
      if (sandbox.hasEtcd) {
        const [revision, stored] = await (await sandbox.openEtcd(port)).expectKeys(expected);
        expect(revision).toBeGreaterThan(stored);
      }
      const spaces = sandbox.lines('expected-full-keys.txt').map((line) => JSON.parse(line).space);
      expect(await client.list('/ctl/keys').toArray()).toEqual(['HELD', ...spaces]);
    },
  );

for (const [store, flags] of [
  ['store-plain', ''],
  ['store-encrypted', ` ${key}`],
])
  sample(
    `an earlier revision of a file can be read from ${store}`,
    { ...withSecret, needs: [store], isSlow: store === 'store-plain' },
    async (sandbox) => {
      const early = sandbox.read(`expected-${store}-early.rev`).trim();
      const read = async (at) =>
        (await sandbox.run('current', `doozer backup get${flags}${at} ${store} /${store}/moment`))
          .out;
      expect([await read(` -at ${early}`), await read('')]).toEqual(['early', 'late']);
    },
  );

sample(
  'a node continues to write to the encrypted backup',
  { ...withSecret, needs: ['full', 'store-encrypted'] },
  async (sandbox) => {
    const client = await sandbox.open('full', 15150, 'full', ` -backup store-encrypted ${key}`);
    await client.set('/new', 'continued');
    await eventually(async () => {
      const { out } = await sandbox.run('current', `doozer backup get ${key} store-encrypted /new`);
      expect(out).toBe('continued');
    });
  },
);

for (const [store, flags] of [
  ['keep-plain', ''],
  ['keep-encrypted', ` ${key}`],
])
  sample(
    `the saved directory in ${store} is loaded with its file modes, times and links`,
    { ...withSecret, needs: [store], ...tierByStore[store] },
    async (sandbox) => {
      const line = `doozer run -local -state state -keep kept=${store}${flags} shop --`.split(' ');
      const program = 'console.log("program started"); setInterval(() => {}, 1000)';
      const run = sandbox.start('current', [...line, process.execPath, '-e', program]);
      await eventually(() => expect(run.output).toMatch(/^program started/m));
      const expected = sandbox.lines(`expected-${store}.txt`);
      const root = expected.some((entry) => entry.endsWith(' . ')) ? [''] : [];
      const names = [...root, ...readdirSync(sandbox.path('kept'), { recursive: true })];
      const found = names.flatMap((name) => {
        if (name.startsWith('.doozer')) return [];
        const path = join(sandbox.path('kept'), name);
        const stat = lstatSync(path);
        const entry = `${(stat.mode & 0o777).toString(8)} .${name && `/${name}`}`;
        if (stat.isDirectory()) return [`d ${entry} `];
        if (stat.isSymbolicLink()) return [`l ${entry} ${readlinkSync(path)}`];
        const time = Math.floor(stat.mtimeMs / 1000);
        return [`f ${entry} `, `${time} ${sha256(readFileSync(path))}  ./${name}`];
      });
      expect(found.sort()).toEqual(expected.sort());
    },
  );

for (const [name, cluster, port] of [
  ['upgraded', 'lone', 29149],
  ['imported', 'imported', 15158],
])
  sample(
    `the node ${name} has its files and etcd data`,
    { since: '0.3.0', needs: [name] },
    async (sandbox) => {
      await sandbox.expectFiles(await sandbox.open(cluster, port, name), name);
      await (await sandbox.openEtcd(port)).expectAll(name);
    },
  );

sample(
  'an exported snapshot is imported with its keys and leases',
  { since: '0.3.0', needs: [] },
  async (sandbox) => {
    const [port] = await freePorts(1);
    await sandbox.open('new', port, 'none');
    const etcd = await sandbox.openEtcd(port);
    const line = `doozer -a 127.0.0.1:${port} etcd import etcd-snapshot.db`;
    expect(await sandbox.run('current', line)).toMatchObject({ code: 0 });
    const [revision, stored] = await etcd.expectKeys('full');
    expect(revision).toBe(stored + 1_000_000_000);
  },
);
