// The current build reads all the data that earlier releases stored. All tests that need the ports
// recorded in that data are in this file.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { basename, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { releases as allReleases } from '../../firedrills/support/released.ts';
import { connect } from '../../src/client/connect/index.ts';
import { EtcdReader } from './etcd-data.ts';
import { eventually, Sandbox } from './support.ts';

const releases = allReleases.filter(({ version }) => version !== '0.4.0');

let sandbox;
afterEach(() => sandbox.remove());

const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');

const storesEtcdData = (version) => !['0.1.0', '0.2.0'].includes(version);

/** The address of the etcd API of each node, by the node's port. */
const etcdAddresses = new Map();
const openEtcd = (port, ...credentials) =>
  EtcdReader.open(sandbox, etcdAddresses.get(port), ...credentials);

/** Starts a current node and returns a client of it. With `hasEtcd`, it serves the etcd API. */
async function open(cluster, port, folder, { flags = '', hasEtcd = false } = {}) {
  let line = `doozerd -c ${cluster} -l 127.0.0.1:${port} -w false -data ${folder}${flags}`;
  if (hasEtcd) {
    etcdAddresses.set(port, `127.0.0.1:${(await freePorts(1))[0]}`);
    line += ` --etcd ${etcdAddresses.get(port)}`;
  }
  sandbox.start('current', line);
  return sandbox.client(`127.0.0.1:${port}`);
}

/**
 * Excludes the files that nodes rewrite when they start, and the file of a session that expires.
 */
const isStable = (path) => !/^\/(ctl\/(node|cal|seen|ns)|session)\//.test(path);

/** Every file with its metadata, in the format of `expected-*-files.txt`. */
async function describeFiles(client) {
  const files = await client.walk('/**').toArray();
  return files.map(({ path, revision, created, lease, by, body }) => {
    const writer = by ? `${by.name}|${by.address}|${by.time}` : '-';
    return [path, revision, created, lease, writer, sha256(body).slice(0, 16)].join(' ');
  });
}

async function expectFiles(client, name, isCompared = isStable) {
  const expected = sandbox.lines(`expected-${name}-files.txt`).filter(isCompared);
  expect((await describeFiles(client)).filter(isCompared)).toEqual(expected);
}

/** Resumes each stored lock of the cluster at `port`, and verifies that its waiter comes next. */
async function expectHeldLocks(client, port) {
  const held = sandbox.lines('held-locks.jsonl').map((line) => JSON.parse(line));
  const own = held.filter(({ cluster }) => cluster === port);
  expect(own).not.toEqual([]);
  for (const { path, token, lease } of own) {
    const lock = await client.resumeLock({ path, token, lease: lease.id });
    const [holder, waiter] = await client.list(dirname(path)).toArray();
    expect([lock.token, holder]).toEqual([token, basename(path)]);
    await lock.release();
    expect(await client.list(dirname(path)).toArray()).toEqual([waiter]);
    expect(await client.tryLock(dirname(path))).toBeNull();
  }
}

describe.each(releases)('data directories of $version', ({ version }) => {
  beforeEach(() => {
    sandbox = new Sandbox().unpack(version);
  });
  const recordsWriters = version !== '0.1.0';
  const hasEtcd = storesEtcdData(version);

  it('three nodes have every file at its revision, and finish the upgrade', async () => {
    const ports = [29146, 29147, 29148];
    const clients = await Promise.all(
      ports.map((port) => open('released', port, port, { hasEtcd })),
    );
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
      if (recordsWriters) await expectFiles(client, 'released');
    }

    const expectEtcdData = async () => {
      for (const port of hasEtcd ? ports : []) await (await openEtcd(port)).expectAll('released');
    };
    await expectEtcdData();

    const [client, other] = clients;
    const by = { name: '', address: '127.0.0.1', time: expect.any(Number) };
    await client.set('/before', 'x');
    expect(await client.get('/before')).toMatchObject({ by: recordsWriters ? by : null });
    await eventually(() => client.admin.finishUpgrade());
    await other.admin.finishUpgrade();
    await client.set('/after', 'x');
    expect(await other.get('/after')).toMatchObject({ by });
    expect(await client.health()).toMatchObject({ upgradeWaits: false });
    await expectEtcdData();
    if (hasEtcd) await expectHeldLocks(client, ports[0]);
  });

  it('a single node loads its snapshot and the log after it', async () => {
    const client = await open('lone', 29149, 'lone');
    const printed = sandbox.lines('expected-lone.txt');
    const files = printed.filter((path) => !printed.some((file) => dirname(file) === path));
    const found = (await client.walk('/**').toArray()).map(({ path }) => path);
    expect(found.filter(isStable)).toEqual(files.filter(isStable));
    expect((await client.get('/before/key-3')).text()).toBe('value 3');
    expect((await client.get('/after/key-5')).text()).toBe('value 5');
    if (recordsWriters) await expectFiles(client, 'lone');
    const revision = Number(sandbox.read('expected-lone.rev'));
    expect(await client.set('/after/all', 'more', 0)).toBeGreaterThan(revision);
  });
});

describe.each(releases.slice(1))('the other formats of $version', ({ version }) => {
  const hasEtcd = storesEtcdData(version);
  const secret = 'released-operator';
  const key = '-backup-key store-encrypted.key';
  const doozer = (line) =>
    sandbox.run('current', `doozer -a doozer:?ca=127.0.0.1:15150&sk=${secret} ${line}`);

  beforeEach(() => {
    sandbox = new Sandbox().unpack(version);
    sandbox.env = { DOOZER_RWSECRET: secret };
  });

  /** Starts `full` or its replica, from the stored configuration file if the release has one. */
  function startStored(configFile, flags, port) {
    // The files name the secret, and a variable would override them.
    const env = hasEtcd ? { DOOZER_RWSECRET: undefined } : {};
    const own = `-c full -l 127.0.0.1:${port} -w false ${flags}`;
    sandbox.start('current', `doozerd ${hasEtcd ? `--config ${configFile}` : own}`, env);
    etcdAddresses.set(port, `127.0.0.1:${port + 100}`);
  }

  function openFull() {
    startStored('full.yaml', '-data full', 15150);
    return sandbox.client('127.0.0.1:15150');
  }

  async function expectFullEtcdData(client) {
    await (await openEtcd(15150)).expectAll('full');
    expect((await doozer('-json etcd history-limit')).out).toBe(
      sandbox.read('expected-full-etcd-limit.json'),
    );
    const [[name, own], [otherName, otherSecret]] = sandbox
      .lines('etcd-secrets.txt')
      .map((line) => line.split(' '));
    const owner = await openEtcd(15150, own, name);
    const { kvs } = await owner.call('kv/range', { key: btoa('/own/leased') });
    const lease = { ID: kvs[0].lease };
    const other = await openEtcd(15150, otherSecret, otherName);
    await expect(other.call('lease/revoke', lease)).rejects.toThrow('permission denied');
    await owner.call('lease/revoke', lease);
    expect(await client.get('/etcd/own/leased=')).toBeNull();
  }

  async function expectHigherKeys(client, name) {
    const given = sandbox.lines(`given-keys-${name}.txt`).map((line) => line.split(' '));
    for (const [space, last] of new Map(given)) {
      const next = await client.keys(space).next();
      expect(next > (typeof next === 'number' ? Number(last) : last), `${space} ${next}`).toBe(
        true,
      );
    }
  }

  it('a node keeps its keys, secrets, leases, locks, services and routes', async () => {
    const client = await openFull();
    await expectFiles(client, 'full');
    if (hasEtcd) {
      await expectFullEtcdData(client);
      await expectHeldLocks(client, 15150);
    }
    expect((await doozer('-json keys')).out).toBe(sandbox.read('expected-full-keys.txt'));
    expect((await doozer('-json route')).out).toBe(sandbox.read('expected-full-routes.txt'));
    await expectHigherKeys(client, 'full');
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
  });

  it('a replica serves reads from its stored state, and then follows the cluster', async () => {
    const address = '127.0.0.1:15151';
    startStored('replica.json', '-replica -a 127.0.0.1:15150 -data replica', 15151);
    await eventually(async () => {
      const own = await connect({ addresses: [address], onlyThese: true, secret });
      const file = await own.get('/config/key-1', { local: true }).finally(() => own.close());
      expect(file.text()).toBe('value 1');
    });
    const client = await openFull();
    const replica = await sandbox.client(address);
    await expectFiles(replica, 'full');
    if (hasEtcd) await (await openEtcd(15151)).expectAll('full');
    await client.set('/new', 'x');
    expect((await replica.get('/new')).text()).toBe('x');
  });

  it('a gateway routes requests from its cached service table while the cluster is down', async () => {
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
  });

  it('a node whose cluster has started a second epoch has its files and keys', async () => {
    const client = await open('full', 15154, 'successor', { hasEtcd });
    await expectFiles(client, 'successor');
    if (hasEtcd) await (await openEtcd(15154)).expectAll('successor');
    await expectHigherKeys(client, 'successor');
  });

  it.each([
    ['store-plain', 'store-plain', ''],
    ['store-encrypted', 'full', ` ${key}`],
    ['store-two-epochs', 'successor', ` ${key}`],
  ])('%s is restored', async (store, expected, flags) => {
    const [port] = await freePorts(1);
    const line = `doozerd restore restored -from ${store} -c full -l 127.0.0.1:${port}${flags}`;
    const { code, err } = await sandbox.run('current', line);
    expect(code, err).toBe(0);
    // A restore starts a new epoch and rewrites the key spaces.
    const isCompared = (path) => isStable(path) && !/^\/ctl\/(keys\/|epoch )/.test(path);
    const client = await open('full', port, 'restored', { hasEtcd });
    await expectFiles(client, expected, isCompared);
    if (hasEtcd) {
      const [revision, stored] = await (await openEtcd(port)).expectKeys(expected);
      expect(revision).toBeGreaterThan(stored);
    }
    const spaces = sandbox.lines('expected-full-keys.txt').map((line) => JSON.parse(line).space);
    expect(await client.list('/ctl/keys').toArray()).toEqual(['HELD', ...spaces]);
  });

  it.each([
    ['store-plain', ''],
    ['store-encrypted', ` ${key}`],
  ])('an earlier revision of a file can be read from %s', async (store, flags) => {
    const early = sandbox.read(`expected-${store}-early.rev`).trim();
    const read = async (at) =>
      (await sandbox.run('current', `doozer backup get${flags}${at} ${store} /${store}/moment`))
        .out;
    expect([await read(` -at ${early}`), await read('')]).toEqual(['early', 'late']);
  });

  it('a node continues to write to the encrypted backup', async () => {
    const client = await open('full', 15150, 'full', { flags: ` -backup store-encrypted ${key}` });
    await client.set('/new', 'continued');
    await eventually(async () => {
      const { out } = await sandbox.run('current', `doozer backup get ${key} store-encrypted /new`);
      expect(out).toBe('continued');
    });
  });

  it.each([
    ['keep-plain', ''],
    ['keep-encrypted', ` ${key}`],
  ])(
    'the saved directory in %s is loaded with its file modes, times and links',
    async (store, flags) => {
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
});

describe('the etcd formats of 0.3.0', () => {
  beforeEach(() => {
    sandbox = new Sandbox().unpack('0.3.0');
  });

  it.each([
    ['upgraded', 'lone', 29149],
    ['imported', 'imported', 15158],
  ])('the node `%s` has its files and etcd data', async (name, cluster, port) => {
    await expectFiles(await open(cluster, port, name, { hasEtcd: true }), name);
    await (await openEtcd(port)).expectAll(name);
  });

  it('an exported snapshot is imported with its keys and leases', async () => {
    const [port] = await freePorts(1);
    await open('new', port, 'none', { hasEtcd: true });
    const etcd = await openEtcd(port);
    const line = `doozer -a 127.0.0.1:${port} etcd import etcd-snapshot.db`;
    expect(await sandbox.run('current', line)).toMatchObject({ code: 0 });
    const [revision, stored] = await etcd.expectKeys('full');
    expect(revision).toBe(stored + 1_000_000_000);
  });
});
