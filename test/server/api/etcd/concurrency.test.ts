import { describe, expect, test } from 'vitest';
import { noQuorum } from '../rpc/support/fake-node.ts';
import { FakeEtcd } from './fake-server.ts';

function start() {
  const etcd = new FakeEtcd();
  for (const id of [10n, 11n, 12n]) etcd.apply({ kind: 'grant', id, ttlSeconds: 60 });
  return {
    etcd,
    lock: (lease: bigint) => etcd.call('lock', { name: 'l', lease }),
    campaign: (lease: bigint, value: string) =>
      etcd.call('campaign', { name: 'e', lease, value: Buffer.from(value) }),
    keys: () => [...etcd.state.keys].map(({ key }) => key),
  };
}

describe('Lock', () => {
  test('is granted in the order of the requests, after an unlock or an expiry', () => {
    const { etcd, lock } = start();
    const calls = [12n, 11n, 10n].map(lock);
    const owners = () => calls.flatMap(({ responses }) => responses.map(({ key }) => key));
    expect(owners()).toEqual(['l/c']);
    expect(lock(12n).responses).toMatchObject([{ key: 'l/c' }]);
    etcd.call('unlock', { key: 'l/c' });
    expect(owners()).toEqual(['l/c', 'l/b']);
    etcd.call('leaseRevoke', { id: 11n });
    expect(owners()).toEqual(['l/c', 'l/b', 'l/a']);
    expect([etcd.server.waitCounter.waitCount, etcd.node.etcdListeners.size]).toEqual([0, 0]);
  });

  test('removes the key of a cancelled waiter, and keeps the next one waiting', () => {
    const { etcd, lock, keys } = start();
    const [, second, third] = [10n, 11n, 12n].map(lock);
    second?.input.cancel();
    etcd.clock.runAll();
    expect(keys()).toEqual(['l/a', 'l/c']);
    expect(third?.responses).toEqual([]);
  });

  test('removes a key that is created after the cancellation, but not that of the owner', () => {
    const { etcd, lock, keys } = start();
    lock(10n);
    etcd.node.holdsWrites = true;
    for (const lease of [10n, 11n]) lock(lease).input.cancel();
    etcd.node.holdsWrites = false;
    etcd.node.releaseWrites();
    expect(keys()).toEqual(['l/a']);
  });

  test('retries the removal, unless the client has asked for the lock again', () => {
    const { etcd, lock, keys } = start();
    const [, ...waiters] = [10n, 11n, 12n].map(lock);
    etcd.node.failsWith = noQuorum;
    for (const { input } of waiters) input.cancel();
    etcd.node.failsWith = null;
    lock(11n);
    etcd.clock.pass(1000);
    expect(keys()).toEqual(['l/a', 'l/b']);
  });

  test('fails a waiter whose lease ends, and a request with an unknown lease', () => {
    const { etcd, lock } = start();
    const [, waiter] = [10n, 11n].map(lock);
    etcd.call('leaseRevoke', { id: 11n });
    expect(waiter?.status).toBe('mutex: session is expired');
    expect(lock(11n).status).toBe('requested lease not found');
  });

  test('grants a lease to a request without one', () => {
    const { etcd, lock } = start();
    const key = lock(0n).responses[0]?.key ?? '';
    const id = BigInt(`0x${key.slice(2)}`);
    expect(etcd.call('leaseTimeToLive', { id }).responses).toMatchObject([{ grantedTtl: 60 }]);
  });

  test('needs permission to write the key and to read the queue', () => {
    const etcd = new FakeEtcd({ secrets: { rw: 'operator', ro: '' } });
    etcd.setAccess('app', { read: ['/etcd/r/**'], write: ['/etcd/w/**'] });
    const errors = ['/w', '/r', '/x'].map(
      (name) => etcd.call('lock', { name }, etcd.as('app')).status,
    );
    expect(errors).toEqual(['ok', 'permission denied', 'permission denied']);
    expect(etcd.call('observe', { name: '/x' }, etcd.as('app')).status).toBe('permission denied');
  });
});

describe('Election', () => {
  test('passes leadership on, and shows each leader and proclaimed value to observers', () => {
    const { etcd, campaign } = start();
    const observer = etcd.call('observe', { name: 'e' });
    expect(etcd.call('leader', { name: 'e' }).status).toBe('election: no leader');
    const leader = campaign(11n, 'first').responses[0]?.leader;
    expect(leader).toEqual({ name: 'e', key: 'e/b', rev: 2, lease: 11n });
    const next = campaign(10n, 'second');
    etcd.call('proclaim', { leader, value: Buffer.from('changed') });
    expect(next.responses).toEqual([]);
    etcd.call('resign', { leader });
    expect(next.responses).toMatchObject([{ leader: { key: 'e/a', rev: 3 } }]);
    expect(etcd.call('leader', { name: 'e' }).responses).toMatchObject([{ kv: { key: 'e/a' } }]);
    const values = observer.responses.map(({ kv }) => Buffer.from(kv?.value ?? []).toString());
    expect(values).toEqual(['first', 'changed', 'second']);
    expect(etcd.call('proclaim', { leader }).status).toBe('election: not leader');
    expect(etcd.call('resign', {}).status).toBe('"leader" field must be provided');
  });

  test('does not elect a candidate whose lease has ended', () => {
    const { etcd, campaign } = start();
    campaign(10n, 'first');
    const candidate = campaign(11n, 'second');
    etcd.apply({ kind: 'revoke', id: 10n });
    etcd.call('leaseRevoke', { id: 11n });
    expect(candidate).toMatchObject({ responses: [], status: 'election: not leader' });
  });
});

test('a candidate may have a value as large as that of a put', () => {
  const value = new Uint8Array(1_500_000);
  expect(new FakeEtcd().call('campaign', { name: 'e', value }).status).toBe('ok');
});
