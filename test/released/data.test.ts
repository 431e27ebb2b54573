// The current build reads all the data that earlier releases stored. All tests that need the ports
// recorded in that data are in this file.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { releases } from '../../firedrills/support/released.ts';
import { connect } from '../../src/client/connect/index.ts';
import { eventually, Sandbox } from './support.ts';

let sandbox;
afterEach(() => sandbox.remove());

const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');

/** Starts a current node and returns a client of it. */
function open(cluster, port, folder, flags = '') {
  const line = `doozerd -c ${cluster} -l 127.0.0.1:${port} -w false -data ${folder} ${flags}`;
  sandbox.start('current', line.trim());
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

describe.each(releases)('data directories of $version', ({ version }) => {
  beforeEach(() => {
    sandbox = new Sandbox().unpack(version);
  });
  const recordsWriters = version !== '0.1.0';

  it('three nodes have every file at its revision, and finish the upgrade', async () => {
    const ports = [29146, 29147, 29148];
    const clients = await Promise.all(ports.map((port) => open('released', port, port)));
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

    const [client, other] = clients;
    const by = { name: '', address: '127.0.0.1', time: expect.any(Number) };
    await client.set('/before', 'x');
    expect(await client.get('/before')).toMatchObject({ by: recordsWriters ? by : null });
    await eventually(() => client.admin.finishUpgrade());
    await other.admin.finishUpgrade();
    await client.set('/after', 'x');
    expect(await other.get('/after')).toMatchObject({ by });
    expect(await client.health()).toMatchObject({ upgradeWaits: false });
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

describe('the formats that 0.2.0 added', () => {
  const secret = 'released-operator';
  const key = '-backup-key store-encrypted.key';
  const doozer = (line) =>
    sandbox.run('current', `doozer -a doozer:?ca=127.0.0.1:15150&sk=${secret} ${line}`);

  beforeEach(() => {
    sandbox = new Sandbox().unpack('0.2.0');
    sandbox.env = { DOOZER_RWSECRET: secret };
  });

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
    const client = await open('full', 15150, 'full');
    await expectFiles(client, 'full');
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
    sandbox.start(
      'current',
      `doozerd -replica -c full -a 127.0.0.1:15150 -l ${address} -w false -data replica`,
    );
    await eventually(async () => {
      const own = await connect({ addresses: [address], onlyThese: true, secret });
      const file = await own.get('/config/key-1', { local: true }).finally(() => own.close());
      expect(file.text()).toBe('value 1');
    });
    const client = await open('full', 15150, 'full');
    const replica = await sandbox.client(address);
    await expectFiles(replica, 'full');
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
      return [response.statusCode, await text(response)];
    };
    for (const line of sandbox.lines('expected-full-routes.txt')) {
      const { host, path, service } = JSON.parse(line);
      await eventually(async () => expect(await request(host, path)).toEqual([200, path]));
      expect(await request(`${service}.localhost`, '/')).toEqual([200, '/']);
    }
  });

  it('a node whose cluster has started a second epoch has its files and keys', async () => {
    const client = await open('full', 15154, 'successor');
    await expectFiles(client, 'successor');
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
    const client = await open('full', port, 'restored');
    await expectFiles(client, expected, isCompared);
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

  it('a node continues to write to an encrypted backup that 0.2.0 created', async () => {
    const client = await open('full', 15150, 'full', `-backup store-encrypted ${key}`);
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
      const found = readdirSync(sandbox.path('kept'), { recursive: true }).flatMap((name) => {
        if (name.startsWith('.doozer')) return [];
        const path = join(sandbox.path('kept'), name);
        const stat = lstatSync(path);
        const entry = `${(stat.mode & 0o777).toString(8)} ./${name}`;
        if (stat.isDirectory()) return [`d ${entry} `];
        if (stat.isSymbolicLink()) return [`l ${entry} ${readlinkSync(path)}`];
        const time = Math.floor(stat.mtimeMs / 1000);
        return [`f ${entry} `, `${time} ${sha256(readFileSync(path))}  ./${name}`];
      });
      expect(found.sort()).toEqual(sandbox.lines(`expected-${store}.txt`).sort());
    },
  );
});
