// Invariant S4, for every method that writes and every way in which the node can end a call.
import { setImmediate } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { etcdErrors } from '../../../../src/protocol/etcd/index.ts';
import { FakeNode } from '../rpc/support/fake-node.ts';
import { FakeEtcd } from './fake-server.ts';

const key = '/a';
const leader = { name: 'e', key: 'e/a', rev: 2, lease: 10n };
const timeoutMs = 300;

const writes = [
  ['put', { key }],
  ['put', { key, prevKv: true }],
  ['deleteRange', { key }],
  ['txn', { success: [{ requestPut: { key } }] }],
  ['compact', { revision: 1 }],
  ['leaseGrant', { ttl: 60 }],
  ['leaseRevoke', { id: 10n }],
  ['lock', { name: 'l', lease: 10n }],
  ['lock', { name: 'l' }],
  ['unlock', { key: 'l/a' }],
  ['campaign', { name: 'e', lease: 10n }],
  ['proclaim', { leader }],
  ['resign', { leader }],
  ['authEnable', {}],
  ['authDisable', {}],
  ['userAdd', { name: 'u', options: { noPassword: true } }],
  ['userChangePassword', { name: 'u' }],
  ['userDelete', { name: 'u' }],
  ['userGrantRole', { user: 'u', role: 'r' }],
  ['userRevokeRole', { name: 'u', role: 'r' }],
  ['roleAdd', { name: 'r' }],
  ['roleDelete', { role: 'r' }],
  ['roleGrantPermission', { name: 'r', perm: { key } }],
  ['roleRevokePermission', { role: 'r', key }],
  ['memberAdd', { peerUrls: ['http://127.0.0.1:1'] }],
];

/** etcd fails these with code 2, and jetcd would repeat them after code 14. */
const lockAndElectionMethods = ['lock', 'unlock', 'campaign', 'proclaim', 'resign'];

function start(deps = {}) {
  const node = new FakeNode();
  node.found();
  node.apply({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 2 ** 30 } });
  const fake = new FakeEtcd(deps, node);
  for (const id of [10n, 11n]) fake.apply({ kind: 'grant', id, ttlSeconds: 60 });
  return fake;
}

const endings = {
  'its deadline passes': (fake) => fake.clock.pass(timeoutMs),
  'the node stops': (fake) => fake.etcd.close(),
  'the node diverges': (fake) => fake.node.diverge(),
  'it is cancelled': (fake, call) => {
    call.input.cancel();
    fake.node.releaseWrites();
  },
};

describe.each(writes)('%s %o', (method, request) => {
  test.each(Object.keys(endings))('reports an unknown outcome if %s', async (ending) => {
    const fake = start();
    fake.node.holdsWrites = true;
    const call = fake.call(method, request, { timeoutMs });
    await setImmediate();
    expect(fake.node.heldWrites).toHaveLength(1);
    endings[ending](fake, call);
    const code = lockAndElectionMethods.includes(method) ? 2 : 14;
    expect([call.code, call.status]).toEqual([code, 'request timed out']);
  });

  test('is not proposed if its deadline has passed', async () => {
    const fake = start();
    const call = fake.call(method, request, { timeoutMs: 0 });
    await setImmediate();
    expect([call.code, fake.node.proposed]).toEqual([4, []]);
  });

  test('lets the node drop its write from the deadline on', async () => {
    const fake = start({ secrets: { rw: 'operator', ro: '' } });
    const [{ token }] = fake.call('authenticate', { name: 'root', password: 'operator' }).responses;
    fake.node.holdsWrites = true;
    fake.call(method, request, { timeoutMs, token });
    await setImmediate();
    const [[, waiter]] = fake.node.heldWrites;
    expect(waiter.isOverdue()).toBe(false);
    fake.clock.pass(timeoutMs);
    expect(waiter.isOverdue()).toBe(true);
  });
});

test('lets the node drop the overdue write of a named client', () => {
  const fake = start({ secrets: { rw: 'operator', ro: '' } });
  fake.setAccess('app', { write: ['/etcd/**'] });
  fake.node.holdsWrites = true;
  fake.call('put', { key }, { ...fake.as('app'), timeoutMs });
  fake.clock.pass(timeoutMs);
  expect(fake.node.heldWrites[0][1].isOverdue()).toBe(true);
});

describe('an applied transaction whose response the client has not read', () => {
  function startUnread() {
    const fake = start();
    fake.write({ [key]: 'x'.repeat(2 * limits.etcdWholeResponseBytesMax) });
    const call = fake.call('put', { key, prevKv: true }, { timeoutMs, capacity: 0 });
    expect([call.status, fake.state.keys.get(key).version]).toEqual(['open', 2]);
    return { fake, call };
  }

  test('reports an unknown outcome at its deadline', () => {
    const { fake, call } = startUnread();
    fake.clock.pass(10 * timeoutMs);
    expect(call.status).toBe('request timed out');
  });

  test('reports an unknown outcome when the node stops', () => {
    const { fake, call } = startUnread();
    fake.etcd.close();
    expect(call.status).toBe('request timed out');
  });
});

describe('a lock that waits for its turn', () => {
  test.each([11n, 0n])(
    'with lease %s ends at its deadline as in etcd, and leaves the queue',
    (lease) => {
      const fake = start();
      fake.call('lock', { name: 'l', lease: 10n });
      const call = fake.call('lock', { name: 'l', lease }, { timeoutMs });
      fake.clock.pass(timeoutMs);
      expect([call.code, [...fake.state.keys].map((kv) => kv.key)]).toEqual([4, ['l/a']]);
    },
  );

  test('ends with code 14 when the node stops, so that the client retries', () => {
    const fake = start();
    const [, waiter] = [10n, 11n].map((lease) => fake.call('lock', { name: 'l', lease }));
    fake.etcd.close();
    expect([waiter.code, waiter.status]).toEqual([14, 'server stopped']);
  });

  test('does not ask the client to log in and repeat it', () => {
    const fake = start({ secrets: { rw: 'operator', ro: '' } });
    fake.setAccess('app', { write: ['/etcd/**'] });
    const [{ token }] = fake.call('authenticate', {
      name: 'app',
      password: 'app.secret',
    }).responses;
    const lock = () => fake.call('lock', { name: '/l' }, { token });
    const [, waiter] = [lock(), lock()];
    const watch = fake.call('watch', { createRequest: { key } }, { token });
    fake.node.apply({ kind: 'delete', path: '/ctl/access/app', guard: -1 });
    fake.clock.pass(limits.accessCheckMs);
    expect([waiter.status, watch.code]).toEqual([
      'request timed out',
      etcdErrors.invalidToken.code,
    ]);
  });
});

test('a lock whose write the cluster refuses fails with that reason', () => {
  const fake = start();
  fake.node.holdsWrites = true;
  const call = fake.call('lock', { name: 'l', lease: 10n });
  fake.node.heldWrites[0][1].onApplied({ kind: 'refused', code: 'ERR_TOO_LARGE', detail: '' });
  expect(call.status).toBe('request is too large');
});
