import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../../support/until.ts';
import { FakeEtcd } from './fake-server.ts';
import { EtcdNode, startEtcdCluster } from './support.ts';

test('reports the same members, cluster and leader on every node', async () => {
  const { nodes, stop } = await startEtcdCluster();
  onTestFinished(stop);
  const clients = nodes.map((node) => node.grpc());
  const { members, header } = await clients[0].call('memberList', { linearizable: true });
  for (const [i, client] of clients.entries()) {
    const status = await client.call('status');
    expect(status).toMatchObject({ version: '3.6.0', isLearner: false });
    expect(status.header.clusterId).toBe(header.clusterId);
    expect(members.find(({ id }) => id === status.header.memberId)).toMatchObject({
      clientUrls: [`http://${nodes[i].address}`],
      peerUrls: [`http://${nodes[i].daemon.address}`],
    });
    await until(async () => {
      const { leader } = await client.call('status');
      return members.some(({ id }) => id === leader);
    });
  }
});

test('raises NOSPACE while the data is at the quota, and clears it after a delete', async () => {
  const node = await EtcdNode.start({ quotaBytes: 2 ** 20 });
  onTestFinished(() => node.stop());
  const client = node.grpc();
  const alarms = async () => (await client.call('alarm')).alarms.map(({ alarm }) => alarm);
  expect(await alarms()).toEqual([]);
  let error = null;
  for (let i = 0; error === null; i++) {
    error = await client.put(`/${i}`, 'x'.repeat(100_000)).then(
      () => null,
      (it) => it,
    );
  }
  expect(error.message).toBe('etcdserver: mvcc: database space exceeded');
  expect(await alarms()).toEqual(['NOSPACE']);
  await client.call('deleteRange', { key: '/', rangeEnd: '0' });
  await until(async () => (await alarms()).length === 0);
  await client.put('/a', 'x');
});

test('accepts the maintenance calls that have nothing to do, and cannot raise an alarm', () => {
  const fake = new FakeEtcd();
  expect(fake.call('defragment').status).toBe('ok');
  expect(fake.call('alarm', { action: 'DEACTIVATE', alarm: 'NOSPACE' }).status).toBe('ok');
  expect(fake.call('alarm', { action: 'ACTIVATE', alarm: 'NOSPACE' }).code).toBe(12);
  Object.assign(fake.node, { leader: null });
  expect(fake.call('status').responses).toMatchObject([
    { leader: 0n, errors: ['etcdserver: no leader'] },
  ]);
});
