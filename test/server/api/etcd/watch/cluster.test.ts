import { afterAll, beforeAll, expect, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { startEtcdCluster, text } from '../support.ts';

let cluster: Awaited<ReturnType<typeof startEtcdCluster>>;
beforeAll(async () => {
  cluster = await startEtcdCluster();
});
afterAll(() => cluster.stop());

test('reports a native write on another node, and then progress', async () => {
  const [first, second] = cluster.nodes;
  const watch = second.grpc().stream('watch');
  await watch.send({ createRequest: { key: '/native' } }).next();
  await (await first.native()).set('/etcd/native=', 'value');
  const [event] = (await watch.next()).events;
  expect(text(event?.kv?.value)).toBe('value');
  const { watchId, header } = await watch.send({ progressRequest: {} }).next();
  expect([watchId, header?.revision]).toEqual([-1n, event?.kv?.modRevision]);
});

test('renews leases of any length on every node, and reports their end to watches', async () => {
  const client = cluster.nodes[0].grpc();
  for (const ttl of [50, 3600, limits.etcdLeaseSecondsMax]) {
    const { id } = await client.call('leaseGrant', { ttl });
    for (const node of cluster.nodes) {
      expect(await node.grpc().call('leaseKeepAlive', { id })).toMatchObject({ id, ttl });
    }
    const { header } = await client.put('/leased', '', id);
    const watch = cluster.nodes[1].grpc().stream('watch');
    const startRevision = (header?.revision ?? 0) + 1;
    await watch.send({ createRequest: { key: '/leased', startRevision, prevKv: true } }).next();
    await client.call('leaseRevoke', { id });
    expect((await watch.next()).events).toMatchObject([{ type: 'DELETE', prevKv: { lease: id } }]);
    for (const node of cluster.nodes) {
      expect(await node.grpc().call('leaseKeepAlive', { id })).toMatchObject({ id, ttl: 0 });
    }
  }
});
