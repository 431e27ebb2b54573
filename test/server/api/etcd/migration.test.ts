// `doozer etcd import` and the Snapshot call, with real nodes and Debian's etcd.
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { ImportCommands } from '../../../../src/agent/mirror/import/import-commands.ts';
import { limits } from '../../../../src/base/index.ts';
import {
  decodeJson,
  encodeJson,
  methods,
  withheldSnapshotAuth,
} from '../../../../src/protocol/etcd/index.ts';
import { startProgram } from '../../../cli/program.ts';
import { createKeys, readDatabase, writeDatabase } from '../../../protocol/etcd/support.ts';
import { startEtcd } from '../../../support/etcd-process.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { until } from '../../../support/until.ts';
import {
  blockingReads,
  readMetric,
  sampleValue,
  tinyValueCache,
} from '../../daemon/support/disk-values.ts';
import { bytes, EtcdNode, GrpcClient } from './support.ts';
import { enableAuth } from './users/support.ts';

const directory = mkdtempSync(join(tmpdir(), 'doozer-migration-'));
afterAll(() => rmSync(directory, { recursive: true }));

const sha256 = (data) => createHash('sha256').update(data).digest();
const withHash = (database) => Buffer.concat([database, sha256(database)]);

let fileCount = 0;
function save(contents: Uint8Array): string {
  const file = join(directory, `${++fileCount}.db`);
  writeFileSync(file, contents);
  return file;
}

async function startNode(options = {}) {
  const node = await EtcdNode.start(options);
  onTestFinished(() => node.stop());
  return node;
}

async function runImport(node: EtcdNode, contents: Uint8Array, ...flags: string[]) {
  const uri = `doozer:?ca=${node.daemon.address}`;
  const { said, exit } = startProgram([
    'doozer',
    '-a',
    uri,
    'etcd',
    'import',
    save(contents),
    ...flags,
  ]);
  return { status: (await exit).code, ...said };
}

async function download(client: GrpcClient): Promise<Buffer> {
  const stream = client.stream('snapshot').send({}).halfClose();
  const error = await stream.ended;
  if (error !== null) throw error;
  return Buffer.concat(stream.responses.map(({ blob }) => blob));
}

async function dump(client: GrpcClient) {
  const { kvs } = await client.call('range', { key: '\0', rangeEnd: '\0' });
  const leases = [];
  for (const { id } of (await client.call('leaseLeases')).leases) {
    const { grantedTtl, keys } = await client.call('leaseTimeToLive', { id, keys: true });
    leases.push(`${id} ${grantedTtl} ${keys.toSorted()}`);
  }
  const keys = kvs.map((kv) => ({ ...kv, value: sha256(kv.value).toString('hex') }));
  return { keys, leases: leases.sort() };
}

async function connectToEtcd(snapshot?: string) {
  const { address, stop } = await startEtcd(snapshot);
  const client = new GrpcClient(address);
  onTestFinished(() => {
    client.close();
    return stop();
  });
  const post = async (path, body) =>
    (await fetch(`http://${address}/v3/${path}`, { method: 'POST', body })).text();
  return { client, post };
}

const needsEtcd = test.runIf(hasPrograms('etcd'));

needsEtcd(
  'imports a snapshot of etcd with its users, and writes one that etcd restores',
  async () => {
    const { client: source } = await connectToEtcd();
    const leases = [0n, 2n ** 63n - 1n, -5n];
    for (const id of leases.slice(1)) await source.call('leaseGrant', { id, ttl: 3600 });
    const keys = createKeys(600, 300).map((kv, i) => ({ ...kv, lease: leases[i % 3] }));
    for (let at = 0; at < keys.length; at += 100) {
      const success = keys.slice(at, at + 100).map((requestPut) => ({ requestPut }));
      await source.call('txn', { success });
    }
    await source.call('put', { key: 'large', value: new Uint8Array(1_500_000).fill(1) });
    await source.call('deleteRange', { key: '/key\xff/1', rangeEnd: '/key\xff/2' });
    await source.put('/key\xff/1', 'created again');
    await source.put('/key\xff/2', 'overwritten');
    const { header } = await source.call('deleteRange', { key: '/key\xff/3' });
    await enableAuth(source);
    const expected = await dump(source);

    const node = await startNode();
    const { output, errors } = await runImport(node, await download(source), '-json');
    expect(errors).toBe('');
    const revision = header.revision + limits.etcdRevisionJump;
    expect(JSON.parse(output)).toEqual({
      keys: 490,
      leases: 2,
      expiredKeys: 0,
      sourceRevision: header.revision,
      revision,
      users: ['alice', 'root'],
      roles: ['app'],
      usersImported: true,
    });
    const expectSameData = async (client: GrpcClient, password: string) => {
      await expect(client.get('/app/a')).rejects.toThrow('user name is empty');
      expect(await (await client.logIn('alice', password)).get('/app/a')).toBeNull();
      await expect(client.get('large')).rejects.toThrow('permission denied');
      expect(await dump(await client.logIn('root', 'root-pw'))).toEqual(expected);
    };
    const imported = node.grpc();
    await expectSameData(imported, 'alice-pw');
    await imported.call('userChangePassword', { name: 'alice', password: 'geändert' });

    const { client: restored } = await connectToEtcd(save(await download(imported)));
    await expectSameData(restored, 'geändert');
    expect((await restored.put('next', '')).header.revision).toBe(revision + 1);
  },
);

needsEtcd("encodes responses exactly as etcd's JSON gateway does", async () => {
  const { client, post } = await connectToEtcd();
  await client.call('leaseGrant', { id: 7n, ttl: 3600 });
  await client.put('a', 'value', 7n);
  const range = { key: 'a' };
  const requests = [
    ['range', range],
    ['txn', { success: [{ requestRange: range }, { requestTxn: {} }] }],
    ['memberList', {}],
    ['leaseLeases', {}],
    ['status', {}],
    ['leaseTimeToLive', { id: 7n, keys: true }],
  ];
  for (const [name, request] of requests) {
    const method = methods[name];
    const text = await post(method.jsonPaths[0], encodeJson(method.request, request));
    // Depending on the binary, Go's encoder adds a space after each comma.
    const json = JSON.stringify(JSON.parse(text));
    expect(encodeJson(method.response, decodeJson(method.response, bytes(json)))).toBe(json);
    // The other two responses change with time.
    if (name === 'status' || name === 'leaseTimeToLive') continue;
    expect(encodeJson(method.response, await client.call(name, request))).toBe(json);
  }
});

test('warns of a value that the default request limit would reject @slow', async () => {
  const value = new Uint8Array(limits.etcdRequestBytesMax + 1);
  const database = writeDatabase({ revision: 10, keys: [{ ...createKeys(1)[0], value }] });
  expect(await runImport(await startNode(), withHash(database))).toMatchObject({
    status: 0,
    errors: expect.stringContaining('etcd-max-request-size'),
  });
});

test('does not retry an import command once its client is closed', async () => {
  const client = await (await startNode()).native();
  await client.close();
  const relay = vi.spyOn(client.admin, 'relay');
  await expect(new ImportCommands(client).begin()).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  expect(relay).toHaveBeenCalledOnce();
});

test('replaces an interrupted import, and then rejects a further one', async () => {
  const node = await startNode();
  const client = node.grpc();
  const interrupted = new ImportCommands(await node.native());
  await interrupted.begin();
  await interrupted.addLease({ id: 1n, ttl: 3600 });
  await interrupted.addKeys(createKeys(5));
  await expect(client.get('a')).rejects.toMatchObject({ code: 14 });

  // etcd keeps a key whose lease is missing.
  const keys = createKeys(2).map((kv) => ({ ...kv, lease: 9n }));
  const database = writeDatabase({ revision: 10, keys });
  expect(await runImport(node, database, '-skip-hash-check')).toEqual({
    status: 0,
    output: 'imported 2 keys and 0 leases from revision 10; the revision is now 1000000010\n',
    errors: '',
  });
  expect(await dump(client)).toMatchObject({ keys: [{ lease: 0n }, { lease: 0n }], leases: [] });
  await expect(interrupted.addKeys(createKeys(5))).rejects.toThrow('another import');
  expect((await runImport(node, withHash(database))).errors).toContain('already has etcd keys');
});

test('writes nothing if the file is damaged, exceeds a limit, or the client is no operator @slow', async () => {
  const node = await startNode({ secret: 'a secret of the operator' });
  const [key] = createKeys(1);
  const valid = writeDatabase({ revision: 2, keys: [key] });
  const large = { ...key, value: new Uint8Array(limits.etcdRequestBytesCeiling) };
  const beyond = writeDatabase({ revision: 2, keys: [large, { ...key, key: ' '.repeat(2000) }] });
  const cases = [
    [valid, /checksum is missing/],
    [Buffer.concat([valid, Buffer.alloc(32)]), /do not match its SHA-256/],
    [withHash(beyond), /the size of "\/key\\xff\/0" is 10485767.*\n.*the path length of/i],
    [withHash(valid), /permission denied/i],
  ];
  const results = await Promise.all(cases.map(([contents]) => runImport(node, contents)));
  for (const [i, [, cause]] of cases.entries())
    expect(results[i]).toMatchObject({ status: 2, errors: expect.stringMatching(cause) });
  const client = await node.grpc().logIn('root', 'a secret of the operator');
  expect(await client.call('range', key)).toMatchObject({ header: { revision: 1 }, count: 0 });
  await expect(download(node.grpc())).rejects.toThrow('user name is empty');
});

test('streams the state at the start of the call, and limits the number of readers @slow', async () => {
  const node = await startNode();
  const writer = node.grpc();
  const value = new Uint8Array(1_000_000).fill(1);
  for (let i = 0; i < 6; i++) await writer.call('put', { key: `k${i}`, value });
  const readers = [];
  for (let i = 0; i < limits.etcdSnapshotsMax; i++) {
    const stream = node.grpc().stream('snapshot');
    // HTTP/2's flow control then holds back the rest, whatever the size of the socket buffers.
    await new Promise((resolve) =>
      stream.send({}).raw.once('data', () => resolve(stream.raw.pause())),
    );
    readers.push(stream);
  }
  await writer.call('deleteRange', { key: 'k', rangeEnd: 'l' });
  await expect(download(writer)).rejects.toThrow('too many requests');

  const [first, ...others] = readers;
  for (const stream of others) stream.cancel();
  await until(() =>
    download(writer).then(
      () => true,
      () => false,
    ),
  );
  first.raw.resume();
  expect(await first.ended).toBeNull();
  const file = Buffer.concat(first.responses.map(({ blob }) => blob));
  expect(file.subarray(-32)).toEqual(sha256(file.subarray(0, -32)));
  expect(readDatabase(file)).toMatchObject({ revision: 7, keyCount: 6 });
});

test('a snapshot includes the values on disk, without blocking on them @slow', async () => {
  const node = await EtcdNode.start(
    {},
    { ...tinyValueCache, dataDirectory: join(directory, 'evicted') },
  );
  onTestFinished(() => node.stop());
  const client = node.grpc();
  const lengths = [0, 127, 128, 16_383, 16_384, 600_000, ...Array(60).fill(10_000)];
  const values = lengths.map((length, i) => sampleValue(i, length));
  for (const [i, value] of values.entries()) await client.call('put', { key: `k${i}`, value });
  const { keys } = readDatabase(await download(client));
  expect(keys.map(({ value }) => sha256(value))).toEqual(values.map(sha256));
  expect(await readMetric(node.daemon, 'doozer_value_reads_total')).toBeGreaterThan(0);
  expect(await blockingReads(node.daemon)).toBe(0);
});

test("imports an account's snapshot into an open cluster only with --skip-users @slow", async () => {
  const auth = withheldSnapshotAuth;
  const snapshot = withHash(
    writeDatabase({ revision: 9, keys: createKeys(3, 1), leases: [], auth }),
  );
  const open = await startNode();
  expect(await runImport(open, snapshot)).toMatchObject({
    status: 2,
    errors: expect.stringContaining('any client could read its keys'),
  });
  expect((await runImport(open, snapshot, '--skip-users')).status).toBe(0);
  const closed = await startNode();
  await enableAuth(closed.grpc());
  const uri = `doozer:?ca=${closed.daemon.address}&sk=root:root-pw`;
  expect((await runImport(closed, snapshot, '-a', uri)).status).toBe(0);
  await closed.grpc().logIn('alice', 'alice-pw');
});
