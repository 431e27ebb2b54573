import { startCluster } from 'doozer/node';
import { expect, test, vi } from 'vitest';
import { nodeId } from '../../../src/base/index.ts';
import { until } from '../../support/until.ts';

test('an in-memory cluster starts with all its voters and survives the loss of its leader', async () => {
  await using cluster = await startCluster(3, { secret: 'of the nodes' });
  const ids = cluster.nodes.map(({ id }) => id);
  const client = await cluster.connect();
  const { membership } = await client.admin.members();
  expect([...membership.voters].sort()).toEqual([...ids].sort());
  await client.set('/a', 'before', { ifAbsent: true });
  const { leader } = await client.admin.status();
  const leading = cluster.nodes.find(({ id }) => id === leader);
  await leading?.stop();
  expect(await leading?.ended).toBeNull();
  await client.set('/a', 'after');
  const after = await client.admin.members();
  expect([...after.membership.voters].sort()).toEqual(ids.filter((id) => id !== leader).sort());
  await client.close();
});

test('a removed node rejoins with a new id and does not bootstrap a cluster @slow', async () => {
  await using cluster = await startCluster(3);
  const [, node] = cluster.nodes;
  const client = await cluster.connect();
  const id = node?.id ?? '';
  await client.admin.changeMembership({ kind: 'remove', id: nodeId(id) }, null);
  await until(() => node?.id !== id);
  const { membership } = await client.admin.members();
  expect([...membership.addresses.keys()].sort()).toEqual(cluster.nodes.map((n) => n.id).sort());
  await client.close();
});

test('a new cluster starts empty, and may have a single node', async () => {
  await using cluster = await startCluster(1);
  const client = await cluster.connect();
  expect(await client.get('/a')).toBeNull();
  await client.close();
});

test('rejects an invalid node count, and options that apply only to a single node', async () => {
  await expect(startCluster(0)).rejects.toThrow('A cluster has 1 to 15 nodes, not 0');
  const options: object = { data: 'folder' };
  await expect(startCluster(3, options)).rejects.toThrow('startCluster() has no option "data"');
});

test('crashed nodes cause an outage, and restart with their ids and data @slow', async () => {
  await using cluster = await startCluster(3);
  const ids = cluster.nodes.map(({ id }) => id);
  const client = await cluster.connect();
  await client.set('/a', 'x'.repeat(300_000));
  for (const node of cluster.nodes.slice(1)) await node.crash();
  await expect(client.get('/a', { timeoutMs: 200 })).rejects.toMatchObject({ effect: 'none' });
  await cluster.nodes[0].crash();
  for (const node of cluster.nodes) await node.start();
  expect(cluster.nodes.map(({ id }) => id)).toEqual(ids);
  expect((await client.get('/a', { timeoutMs: 30_000 }))?.body).toHaveLength(300_000);
});

test.each([1, 3])('%i stopped nodes start again and become voters @slow', async (count) => {
  await using cluster = await startCluster(count);
  const client = await cluster.connect();
  await client.set('/a', 'kept');
  for (const node of cluster.nodes) await node.stop();
  for (const node of cluster.nodes) await node.start();
  expect((await client.get('/a', { timeoutMs: 30_000 }))?.text()).toBe('kept');
  const { voters } = (await client.admin.members({ timeoutMs: 30_000 })).membership;
  expect([...voters].sort()).toEqual(cluster.nodes.map(({ id }) => id).sort());
});

test('a node whose start has timed out is stopped, and can start again', async () => {
  await using cluster = await startCluster(1);
  const [node] = cluster.nodes;
  await node.crash();
  vi.useFakeTimers({ toFake: ['setTimeout', 'setImmediate'] });
  const starting = node.start();
  while (vi.getTimerCount() === 0) await Promise.resolve();
  vi.runAllTimers();
  vi.useRealTimers();
  await expect(starting).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  await node.start();
  await (await cluster.connect()).set('/a', 'b');
});

test('stopping a cluster closes its clients, and its nodes cannot start again', async () => {
  const cluster = await startCluster(1);
  const [node] = cluster.nodes;
  const clients = [await cluster.connect(), await node.connect()];
  await cluster.stop();
  for (const client of clients)
    await expect(client.get('/a')).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  await expect(node.start()).rejects.toThrow('its cluster was stopped');
});
