// The faults that the drill `mirror` reaches only by chance.
import { getEventListeners, once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { GrpcConnection } from '../../../src/agent/mirror/grpc.ts';
import { LeaseCopier } from '../../../src/agent/mirror/leases.ts';
import { orStopped } from '../../../src/agent/mirror/signals.ts';
import { connect as connectToDoozer } from '../../../src/client/connect/index.ts';
import { expectSameKeys, startMirror, startSourceNode } from './support.ts';

async function listen(onSocket: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => onSocket(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${server.address().port}`;
}

test('keeps its keys and its watch while the quota is full, and continues afterwards @slow', async () => {
  const source = await startSourceNode();
  const sockets: Socket[] = [];
  let isCut = false;
  const address = await listen((socket) => {
    if (isCut) return void socket.destroy();
    const upstream = connect(Number(source.address.split(':')[1]), '127.0.0.1');
    sockets.push(socket);
    socket.pipe(upstream.on('error', () => {})).pipe(socket);
  });
  const { client, env, follow } = await startMirror({ address }, { quotaBytes: 2 ** 20 });
  const files = await connectToDoozer(env.DOOZER_URI);
  onTestFinished(() => files.close());
  const fill = () => files.set('/filler', Buffer.alloc(2 ** 20));
  const writeAndCompact = async (key: string, afterWrite?: () => Promise<void>) => {
    await source.client.put(key, 'x'.repeat(300_000));
    await afterWrite?.();
    const { header } = await source.client.put('/small', key);
    await source.client.call('compact', { revision: header.revision });
  };
  const follower = await follow();
  const countLoads = () => follower.terminal.errors.match(/^loaded /gm).length;

  await fill();
  await writeAndCompact('/a', () => follower.says('reached a quota'));
  await files.delete('/filler');
  await expectSameKeys(source.client, client);
  expect(countLoads()).toBe(1);

  await source.client.call('deleteRange', { key: '/a' });
  await expectSameKeys(source.client, client);
  await fill();
  isCut = true;
  for (const socket of sockets) socket.destroy();
  await writeAndCompact('/b');
  isCut = false;
  await follower.says("cannot follow for now: etcd's snapshot does not fit");
  expect(await client.get('/small')).toBe('/a');
  await files.delete('/filler');
  await expectSameKeys(source.client, client);
});

test('ends a connection attempt that it has given up', async () => {
  let acceptedCount = 0;
  const address = await listen((socket) => {
    acceptedCount++;
    socket.destroy();
  });
  new GrpcConnection(`http://${address}`, null).close();
  const later = new GrpcConnection(`http://${address}`, null);
  await expect(later.call('status', {}, 0)).rejects.toThrow(address);
  expect(acceptedCount).toBe(1);
});

test('ends a lease whose grant in the mirror had no known outcome', async () => {
  const mirrored = new Set<bigint>();
  const etcd = { call: async () => ({ leases: [], grantedTtl: 10 }) };
  const tryApply = async ({ id, ttlSeconds }) => {
    if (ttlSeconds === 0) return { reason: mirrored.delete(id) ? null : 'leaseNotFound' };
    mirrored.add(id);
    throw new Error('no response');
  };
  const copier = new LeaseCopier(etcd, { apply: tryApply, tryApply }, new Map());
  await expect(copier.addMissing([7n])).rejects.toThrow('no response');
  await copier.copyChanges();
  expect([...mirrored]).toEqual([]);
});

test('leaves no listener on the signal after each attempt', async () => {
  const { signal } = new AbortController();
  await orStopped(signal, Promise.resolve());
  await expect(orStopped(signal, Promise.reject(new Error('lost')))).rejects.toThrow('lost');
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});
