import { expect, test, vi } from 'vitest';
import { noQuorum } from '../rpc/support/fake-node.ts';
import { FakeEtcd } from './fake-server.ts';

test('grants, lists, describes and revokes a lease', () => {
  const etcd = new FakeEtcd();
  expect(etcd.call('leaseGrant', { id: 7n, ttl: 1 }).responses).toMatchObject([{ id: 7n, ttl: 2 }]);
  expect(etcd.call('leaseGrant', { id: 7n, ttl: 9 }).status).toBe('lease already exists');
  expect(etcd.call('leaseGrant', { ttl: 9e9 + 1 }).status).toBe('too large lease TTL');
  etcd.write({ a: '', '/b c': '' }, 7n);
  etcd.node.leftMs = (lengthMs) => lengthMs - 1;
  expect(etcd.call('leaseLeases', {}).responses).toMatchObject([{ leases: [{ id: 7n }] }]);
  expect(etcd.call('leaseTimeToLive', { id: 7n, keys: true }).responses).toMatchObject([
    { id: 7n, ttl: 1, grantedTtl: 2, keys: ['/b c', 'a'] },
  ]);
  expect(etcd.node.kept).toEqual([]);
  expect(etcd.call('leaseRevoke', { id: 7n }).responses[0]?.header?.revision).toBe(3);
  expect(etcd.call('leaseRevoke', { id: 7n }).status).toBe('requested lease not found');
  expect(etcd.call('leaseTimeToLive', { id: 7n }).responses).toMatchObject([{ id: 7n, ttl: -1 }]);
});

test('responds to keep-alives in order, and ends a half-closed stream after the last', () => {
  const etcd = new FakeEtcd();
  etcd.apply({ kind: 'grant', id: 1n, ttlSeconds: 10 });
  const call = etcd.open('leaseKeepAlive', { id: 1n });
  call.send({ id: 2n });
  call.send({ id: 1n });
  call.input.halfClose();
  etcd.clock.runAll();
  expect(call.responses.map(({ id, ttl }) => `${id}: ${ttl}`)).toEqual(['1: 10', '2: 0', '1: 10']);
  expect(call.status).toBe('ok');
});

test('renews the leases of many streams with one keep-alive of the node', () => {
  const etcd = new FakeEtcd();
  const keepAlive = vi.spyOn(etcd.node, 'keepAlive');
  const calls = [3, 4, 5].map((ttlSeconds) => {
    etcd.apply({ kind: 'grant', id: BigInt(ttlSeconds), ttlSeconds });
    return etcd.open('leaseKeepAlive', { id: BigInt(ttlSeconds) });
  });
  etcd.clock.runAll();
  expect(calls.map(({ responses }) => responses[0]?.ttl)).toEqual([3, 4, 5]);
  expect(keepAlive).toHaveBeenCalledTimes(1);
});

test('reports no expiry because the node lags behind the grant or has no leader', () => {
  const etcd = new FakeEtcd();
  etcd.node.holdsReads = true;
  const lagging = etcd.call('leaseKeepAlive', { id: 1n });
  etcd.apply({ kind: 'grant', id: 1n, ttlSeconds: 10 });
  etcd.node.releaseReads();
  etcd.clock.runAll();
  expect(lagging.responses).toMatchObject([{ ttl: 10 }]);
  etcd.node.failsWith = noQuorum;
  for (const id of [1n, 2n]) {
    const expected = { responses: [], status: 'no leader' };
    expect(etcd.call('leaseKeepAlive', { id })).toMatchObject(expected);
    expect(etcd.call('leaseTimeToLive', { id })).toMatchObject(expected);
  }
});

test('renews a lease that reuses the id of one that the lagging node still has', () => {
  const etcd = new FakeEtcd();
  etcd.apply({ kind: 'grant', id: 1n, ttlSeconds: 5 });
  etcd.node.leftMs = (lengthMs) => (lengthMs === 5000 ? 0 : lengthMs);
  etcd.node.holdsReads = true;
  const call = etcd.call('leaseKeepAlive', { id: 1n });
  etcd.apply({ kind: 'revoke', id: 1n });
  etcd.apply({ kind: 'grant', id: 1n, ttlSeconds: 10 });
  etcd.node.releaseReads();
  etcd.clock.runAll();
  expect(call.responses).toMatchObject([{ ttl: 10 }]);
});

test('reports the remaining time of a lease that was not renewed in full', () => {
  const etcd = new FakeEtcd();
  etcd.apply({ kind: 'grant', id: 1n, ttlSeconds: 10 });
  etcd.node.leftMs = () => 3900;
  expect(etcd.call('leaseKeepAlive', { id: 1n }).responses).toMatchObject([{ ttl: 3 }]);
});

test('denies the leases of other names, and the keys of a lease that a client may not access', () => {
  const etcd = new FakeEtcd({ secrets: { rw: 'operator', ro: '' } });
  for (const name of ['a', 'b']) etcd.setAccess(name, { write: [`/etcd/${name}/**`] });
  const id = 1n;
  etcd.call('leaseGrant', { id, ttl: 10 }, etcd.as('a'));
  for (const name of ['leaseKeepAlive', 'leaseTimeToLive', 'leaseRevoke'] as const)
    expect(etcd.call(name, { id }, etcd.as('b')).status).toBe('permission denied');
  expect(etcd.call('leaseLeases', {}, etcd.as('b')).responses).toMatchObject([{ leases: [] }]);
  expect(etcd.node.kept).toEqual([]);
  expect(etcd.call('leaseKeepAlive', { id }, etcd.as('a')).responses).toMatchObject([{ ttl: 10 }]);
  etcd.write({ '/b/x': '' }, id);
  const { status } = etcd.call('leaseTimeToLive', { id, keys: true }, etcd.as('a'));
  expect(status).toBe('permission denied');
  expect(etcd.call('leaseRevoke', { id }, etcd.as('a')).status).toBe('permission denied');
  expect(etcd.state.keys.size).toBe(1);
});

test('lets a name that may only read hold a lease, but not an anonymous reader', () => {
  const etcd = new FakeEtcd({ secrets: { rw: 'operator', ro: '' } });
  const id = 1n;
  expect(etcd.call('leaseGrant', { id, ttl: 10 }).status).toBe('user name is empty');
  etcd.setAccess('reader', { read: ['/etcd/**'] });
  const reader = etcd.as('reader');
  expect(etcd.call('leaseGrant', { id, ttl: 10 }, reader).status).toBe('ok');
  expect(etcd.call('leaseKeepAlive', { id }, reader).responses).toMatchObject([{ ttl: 10 }]);
  expect(etcd.call('put', { key: 'a', lease: id }, reader).status).toBe('permission denied');
  expect(etcd.call('leaseRevoke', { id }, reader).status).toBe('ok');
});

test('lets every name use an imported lease, and revoke it if it may write all its keys', () => {
  const etcd = new FakeEtcd({ secrets: { rw: 'w', ro: 'r' } });
  etcd.apply({ kind: 'importBegin' });
  const { importId } = etcd.state;
  etcd.apply({ kind: 'importLease', importId, id: 7n, ttlSeconds: 10 });
  etcd.apply({ kind: 'importFinish', importId, revision: 1 });
  etcd.setAccess('app', { write: ['/etcd/app/**'] });
  etcd.setAccess('other', { read: ['/**'], write: ['/etcd/other/**'] });
  etcd.setAccess('reader', { read: ['/**'] });
  for (const name of ['leaseKeepAlive', 'leaseRevoke'] as const)
    expect(etcd.call(name, { id: 7n }, etcd.as('reader')).status).toBe('permission denied');
  const [app, other] = [etcd.as('app'), etcd.as('other')];
  expect(etcd.call('leaseKeepAlive', { id: 7n }, app).responses).toMatchObject([{ ttl: 10 }]);
  expect(etcd.call('put', { key: '/app/a', lease: 7n }, app).status).toBe('ok');
  expect(etcd.call('leaseRevoke', { id: 7n }, other).status).toBe('permission denied');
  expect(etcd.call('leaseRevoke', { id: 7n }, app).status).toBe('ok');
  expect(etcd.state.keys.size).toBe(0);
});
