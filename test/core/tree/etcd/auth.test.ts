import { expect, it } from 'vitest';
import { createPrng } from '../../../../src/base/index.ts';
import { loadEtcdAuth } from '../../../../src/core/tree/auth/files.ts';
import {
  type AuthChange,
  etcdUsersVersion,
  findUserAccess,
  leaseKey,
  toUserAuthorName,
} from '../../../../src/core/tree/index.ts';
import { envelopeOf } from '../../../support/envelope.ts';
import { EtcdDriver, put, txn } from './support.ts';

const user = 'Zoë / 100%=';

function setUp() {
  const tree = new EtcdDriver({ version: etcdUsersVersion, checked: false });
  const change = (it: AuthChange) => tree.act({ kind: 'auth', change: it });
  for (const name of ['root', user]) {
    change({ kind: 'addUser', user: name, passwordHash: null });
    change({ kind: 'addRole', role: name });
    change({ kind: 'grantRole', user: name, role: name });
  }
  change({ kind: 'enable', tokenKey: 'key' });
  const grant = (key: string, rangeEnd: string) =>
    change({ kind: 'grantPermission', role: user, permType: 'READWRITE', key, rangeEnd });
  return { tree, change, grant };
}

it('checks a write against the permissions and leases that exist when it is applied', () => {
  const { tree, change, grant } = setUp();
  const run = (name: string, command) => {
    const envelope = { ...envelopeOf(command), by: { name, address: '' }, wallSeconds: 1 };
    const { reply } = tree.take({ kind: 'command', envelope });
    return reply.code ?? reply.outcome?.reason ?? 'done';
  };
  const author = toUserAuthorName(user);
  const writes = [
    { kind: 'etcd', action: txn(put('/a')) },
    { kind: 'delete', path: '/etcd/a=', guard: -1 },
  ];
  const denials = ['permissionDenied', 'ERR_ACCESS_DENIED'];
  grant('/a', '');
  expect(writes.map((write) => run(author, write))).toEqual(['done', 'done']);
  expect(writes.map((write) => run('', write))).toEqual(denials);
  for (const [id, owner] of [
    [1n, author],
    [2n, 'named-client'],
  ])
    run(owner, { kind: 'etcd', action: { kind: 'grant', id, ttlSeconds: 60 } });
  tree.act(txn(put('/b', 'v', { lease: 1n })));
  for (const id of [1n, 2n])
    expect(run(author, { kind: 'etcd', action: { kind: 'revoke', id } })).toBe('permissionDenied');
  change({ kind: 'deleteRole', role: user });
  expect(writes.map((write) => run(author, write))).toEqual(denials);
});

it('restores users and roles from their files, which other commands cannot change', () => {
  const { tree, grant } = setUp();
  grant('\0"\xff', '\0');
  expect(tree.delete('/ctl/etcd-auth/status').reply.kind).toBe('refused');
  expect(tree.set('/ctl/etcd-auth/users/x').reply.kind).toBe('refused');
  const toPlain = (auth) => ({ ...auth, users: [...auth.users], roles: [...auth.roles] });
  expect(toPlain(loadEtcdAuth(tree.state.files))).toEqual(toPlain(tree.etcd.auth));
});

it('behaves as earlier releases do before the upgrade is finished', () => {
  const tree = new EtcdDriver();
  const { reply } = tree.command({
    kind: 'etcd',
    action: { kind: 'auth', change: { kind: 'addRole', role: 'a' } },
  });
  expect(reply).toMatchObject({ detail: 'This version cannot read the command' });
  expect(tree.set('/ctl/etcd-auth/x').reply.kind).toBe('applied');
});

it('permits a lease exactly if it permits each of its keys', () => {
  const prng = createPrng(Number(process.env['RANDOM_SEED'] ?? 1));
  const randomKey = () =>
    Array.from({ length: 1 + prng.below(4) }, () => '/a\xff'[prng.below(3)]).join('');
  for (let round = 0; round < 200; round++) {
    const { tree, grant } = setUp();
    const ranges = [0, 1, 2].map(() => [randomKey(), randomKey()].sort());
    for (const [key, end] of ranges) grant(key, end);
    const { lease } = tree.act({ kind: 'grant', id: 1n, ttlSeconds: 60 });
    for (let [count, isPermitted] = [0, true]; isPermitted && count < 20; count++) {
      const key = randomKey();
      tree.act(txn(put(key, 'v', { lease: 1n })));
      isPermitted = ranges.some(([start, end]) => start <= key && key < end);
      expect(
        findUserAccess(tree.etcd.auth, user).mayAccessLease(
          'write',
          tree.state.leases.get(leaseKey(lease)),
        ),
      ).toBe(isPermitted);
    }
  }
});
