import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { openStore } from '../../../src/io/object-store/index.ts';
import { initStore } from '../../../src/server/backup/index.ts';
import { restoreInto } from '../../../src/server/daemon/index.ts';
import { until } from '../../support/until.ts';
import { bytes, GrpcClient, text } from '../api/etcd/support.ts';
import { runOfflineCommand, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
const clients = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await nodes.end();
});

const jump = limits.etcdRevisionJump;

async function startWithEtcd(name, options = {}) {
  const daemon = await nodes.start(name, { etcd: '127.0.0.1:0', minVoters: 1, ...options });
  const etcd = new GrpcClient(daemon.etcdAddress);
  clients.push(etcd);
  const isServing = () => etcd.get('/').then(() => true);
  await until(() => isServing().catch(() => false), 'the node serves etcd calls');
  return { daemon, etcd };
}

test('a replica enables the API, relays writes, and sees grants and compactions made elsewhere @slow', async () => {
  const member = await nodes.start('m', { minVoters: 1 });
  const replicaOptions = { attach: [member.address], isReplica: true };
  const { etcd: first } = await startWithEtcd('r1', replicaOptions);
  const { etcd: second } = await startWithEtcd('r2', replicaOptions);
  await first.put('/a', 'one');
  const { prevKv } = await second.call('put', { key: '/a', value: bytes('two'), prevKv: true });
  expect(text(prevKv.value)).toBe('one');
  await first.call('compact', { revision: 3 });
  await expect(second.call('range', { key: '/a', revision: 2 })).rejects.toThrow('compacted');
});

test('files under /etcd may be as large as an etcd request, in every protocol @slow', async () => {
  const { daemon, etcd } = await startWithEtcd('m');
  const client = await nodes.client(daemon);
  const body = new Uint8Array(limits.etcdRequestBytesCeiling).fill(120);
  await client.set('/etcd/native=', body);
  const url = `http://${daemon.address}/v1/tree/etcd/http=`;
  expect((await fetch(url, { method: 'PUT', body })).status).toBe(201);
  expect((await etcd.get('/native')).length).toBe(body.length);
  expect((await client.get('/etcd/http=')).body.length).toBe(body.length);
  const tooLarge = { code: 'ERR_TOO_LARGE' };
  await expect(client.set('/etcdx', body)).rejects.toMatchObject(tooLarge);
  const larger = new Uint8Array(body.length + 1);
  await expect(client.set('/etcd/native=', larger)).rejects.toMatchObject(tooLarge);
});

test('a node applies its own request limits, in gRPC and JSON', async () => {
  const size = 4_000_000;
  const serverLimits = { etcdRequestBytesMax: size, etcdTxnOperationsMax: 1 };
  const { daemon, etcd } = await startWithEtcd('m', { server: { limits: serverLimits } });
  await etcd.put('a', 'x'.repeat(size - 1));
  await expect(etcd.put('a', 'x'.repeat(size))).rejects.toThrow('request is too large');
  const success = ['a', 'b'].map((key) => ({ requestPut: { key } }));
  await expect(etcd.call('txn', { success })).rejects.toThrow('too many operations');
  const body = JSON.stringify({ key: 'Yg==', value: Buffer.alloc(size - 1).toString('base64') });
  const response = await fetch(`http://${daemon.etcdAddress}/v3/kv/put`, { method: 'POST', body });
  expect(response.status).toBe(200);
});

test('a new epoch keeps the keys, jumps the revision and compacts there @slow', async () => {
  const { daemon, etcd } = await startWithEtcd('m');
  await etcd.put('/a', 'one');
  etcd.close();
  await daemon.stop();
  expect((await runOfflineCommand('new-epoch', '-yes', nodes.data('m'))).status).toBe(0);
  const after = (await startWithEtcd('m')).etcd;
  const { header, kvs } = await after.call('range', { key: '/a' });
  expect([header.revision, kvs[0].modRevision]).toEqual([2 + jump, 2]);
  await expect(after.call('range', { key: '/a', revision: 2 })).rejects.toThrow('compacted');
});

test('a restore jumps beyond the last etcd revision in the backup, even to a point before the API was enabled @slow', async () => {
  const url = nodes.data('store');
  mkdirSync(url);
  await initStore({ store: await openStore(url), key: null }, true);
  const keep = { everyMs: 86_400_000, dailyMs: 86_400_000 };
  const program = join(import.meta.dirname, '../../../bin/doozerd.js');
  const backup = { url, keyFile: null, everyMs: 100, keep, program };
  const member = await nodes.start('m', { backup, minVoters: 1 });
  const client = await nodes.client(member);
  await until(
    async () => (await client.admin.health()).backup.newestMs !== null,
    'the backup has data',
  );
  const beforeEnabling = await client.set('/plain', '');
  const { daemon, etcd } = await startWithEtcd('r', { attach: [member.address], isReplica: true });
  const afterFirstPut = await client.set('/etcd/a=', 'one');
  for (const value of ['two', 'three']) await etcd.put('/a', value);
  etcd.close();
  await client.close();
  await daemon.stop();
  await member.stop();

  const restoreAt = async (name, revision) => {
    await restoreInto(nodes.data(name), {
      ...{ url, keyFile: null, cluster: 'test', restoreTarget: { kind: 'revision', revision } },
      ...{ address: '127.0.0.1:1', replacesCluster: true, isForced: true, secret: '', tls: null },
      onProgress: () => {},
    });
    const { header, kvs } = await (await startWithEtcd(name)).etcd.call('range', { key: '/a' });
    return [header.revision, ...kvs.map(({ value }) => text(value))];
  };
  expect(await restoreAt('first', afterFirstPut)).toEqual([4 + jump, 'one']);
  expect(await restoreAt('second', beforeEnabling)).toEqual([4 + 2 * jump]);
});
