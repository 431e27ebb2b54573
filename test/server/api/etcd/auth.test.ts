import { describe, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import type { Secrets } from '../../../../src/server/api/rpc/index.ts';
import { accessFile, type Patterns } from '../rpc/support/accounts.ts';
import { FakeEtcd } from './fake-server.ts';

const key = '/app/a';
const secrets: Secrets = { rw: 'w', ro: 'r' };
const appPatterns: Patterns = { read: ['/etcd/shared/**'], write: ['/etcd/app/**'] };

function logIn(fake: FakeEtcd, name: string, password: string) {
  const { responses, status } = fake.call('authenticate', { name, password });
  expect(status).toBe('ok');
  return { token: responses[0].token };
}

function createWithApp(patterns = appPatterns, auditedGlobs: string[] = []) {
  const fake = new FakeEtcd({ secrets, auditedGlobs });
  fake.node.set('/ctl/access/app', accessFile(patterns, 'app.one'));
  return { fake, app: logIn(fake, 'app', 'app.one') };
}

describe('authentication', () => {
  test('is off without secrets, and tokens are ignored', () => {
    const fake = new FakeEtcd();
    const { status } = fake.call('authenticate', { name: 'root', password: '' });
    expect(status).toBe('authentication is not enabled');
    expect(fake.call('authStatus').responses).toMatchObject([{ enabled: false }]);
    expect(fake.call('put', { key }, { token: 'anything' }).status).toBe('ok');
  });

  test('gives a client without a token the permissions of a native client without a secret', () => {
    const closed = new FakeEtcd({ secrets: { rw: 'w', ro: '' } });
    expect(closed.call('range', { key }).status).toBe('user name is empty');
    const open = new FakeEtcd({ secrets: { rw: 'w', ro: '', allowsAnonymousReads: true } });
    expect(open.call('range', { key }).status).toBe('ok');
    expect(open.call('put', { key }).status).toBe('user name is empty');
    const { fake } = createWithApp();
    expect(fake.call('range', { key }).status).toBe('user name is empty');
    for (const method of ['status', 'memberList', 'authStatus'] as const) {
      expect(fake.call(method, {}, { token: 'outdated' }).status).toBe('ok');
    }
  });

  test.each([
    ['root', 'wrong'],
    ['root', ''],
    ['root', 'r'],
    ['root', 'app.one'],
    ['app', 'w'],
    ['other', 'app.one'],
  ])('rejects user %j with password %j after a delay', (name, password) => {
    const { fake } = createWithApp();
    const call = fake.call('authenticate', { name, password });
    expect(call.status).toBe('open');
    fake.clock.pass(limits.wrongSecretMsMin);
    expect(call.status).toBe('authentication failed, invalid user ID or password');
  });

  test('throttles different wrong tokens, but not the repetition of one', () => {
    const { fake, app } = createWithApp();
    const range = (token: string) =>
      fake.call('range', { key }, { token, connection: fake.connect() });
    for (let i = 0; i < 2 * limits.wrongSecretsPendingMax; i++)
      fake.call('range', { key }, { token: 'app.old' });
    expect(range(app.token).status).toBe('ok');
    const wrong = range(app.token.replace('app', 'root'));
    for (let i = 0; i < limits.wrongSecretsPendingMax; i++)
      range(`root.${String(i).padStart(64, '0')}`);
    expect([wrong.status, range(`root.${'f'.repeat(64)}`).status]).toEqual([
      'open',
      'too many requests',
    ]);
    fake.clock.pass(limits.wrongSecretMsMax);
    expect(wrong).toMatchObject({ code: 16, status: 'invalid auth token' });
  });

  test('accepts a token on every node that has the secret, also as its old secret', () => {
    const { fake, app } = createWithApp();
    const root = logIn(fake, 'root', 'w');
    const statusesWith = (others: Secrets) => {
      const other = new FakeEtcd({ secrets: others }, fake.node);
      const calls = [root, app].map((token) => other.call('put', { key }, token));
      other.clock.pass(limits.wrongSecretMsMax);
      return calls.map(({ status }) => status);
    };
    expect(statusesWith(secrets)).toEqual(['ok', 'ok']);
    expect(statusesWith({ rw: 'new', ro: 'r', oldRw: 'w' })).toEqual(['ok', 'ok']);
    expect(statusesWith({ rw: 'new', ro: 'r' })).toEqual([
      'invalid auth token',
      'invalid auth token',
    ]);
  });

  test('revokes a token with its secret, and ends its streams', () => {
    const { fake, app } = createWithApp();
    const root = logIn(fake, 'root', 'w');
    const [own, other] = [app, root].map((token) =>
      fake.call('watch', { createRequest: { key } }, token),
    );
    expect(fake.call('put', { key }, app).status).toBe('ok');
    fake.node.set('/ctl/access/app', accessFile(appPatterns, 'app.two'));
    const put = fake.call('put', { key }, app);
    fake.clock.pass(limits.accessCheckMs);
    expect([put, own, other].map(({ status }) => status)).toEqual([
      'invalid auth token',
      'invalid auth token',
      'open',
    ]);
    expect(fake.call('put', { key }, logIn(fake, 'app', 'app.two')).status).toBe('ok');
  });

  test('gives a certificate the permissions of the account that it names, while that exists', () => {
    const { fake } = createWithApp();
    const certified = { connection: fake.connect('app') };
    expect(fake.call('put', { key }, certified).status).toBe('ok');
    expect(fake.call('put', { key: '/b' }, certified).status).toBe('permission denied');
    expect(
      fake.call('put', { key: '/b' }, { ...certified, ...logIn(fake, 'root', 'w') }).status,
    ).toBe('ok');
    for (const name of ['root', 'operator', 'other', 'app/x', '..', '']) {
      expect(fake.call('range', { key }, { connection: fake.connect(name) }).status).toBe(
        'user name is empty',
      );
    }
    const stream = fake.call('watch', { createRequest: { key } }, certified);
    fake.node.apply({ kind: 'delete', path: path('/ctl/access/app'), guard: -1 });
    fake.clock.pass(limits.accessCheckMs);
    expect(stream.status).toBe('permission denied');
    expect(fake.call('put', { key }, certified).status).toBe('user name is empty');
  });
});

describe('permissions', () => {
  test.each([
    ['/etcd/app/**', '/app/a', '', true],
    ['/etcd/app/**', '/app/', '/app0', true],
    ['/etcd/app/**', '/app/page\0', '/app0', true],
    ['/etcd/app/**', '/app//x', '/app/z', true],
    ['/etcd/app/**', '/app', '', false],
    ['/etcd/app/**', '/app', '/app0', false],
    ['/etcd/app/**', '/app/', '/app0\0', false],
    ['/etcd/app/**', '/app/', '/app1', false],
    ['/etcd/app/**', '/app/', '\0', false],
    ['/etcd/app/**', 'app/a', '', false],
    ['/etcd/app**', '/app', '/apq', true],
    ['/etcd/~app/**', 'app/', 'app0', true],
    ['/etcd/a=FF**', '/a\xff', '/b', true],
    ['/etcd/a=FF**', '/a\xfe', '/b', false],
    ['/etcd/app/*', '/app/a', '', true],
    ['/etcd/app/*', '/app/a', '/app/a\0', true],
    ['/etcd/app/*', '/app/', '/app0', false],
    ['/etcd/**/a=', '/app/', '/app0', false],
    ['/etcd/**', '\0', '\0', true],
    ['/**', '\0', '\0', true],
  ])('with %s, the range from %j to %j is allowed: %s', (pattern, key, rangeEnd, isAllowed) => {
    const { fake, app } = createWithApp({ write: [pattern] });
    const expected = isAllowed ? 'ok' : 'permission denied';
    expect(fake.call('range', { key, rangeEnd }, app).status).toBe(expected);
    expect(fake.call('deleteRange', { key, rangeEnd }, app).status).toBe(expected);
  });

  test('cover the compares and both branches of a transaction, at every level', () => {
    const { fake, app } = createWithApp();
    const put = { requestPut: { key } };
    const status = (txn: object) => fake.call('txn', txn, app).status;
    expect(status({ compare: [{ key: '/shared/a' }], success: [put] })).toBe('ok');
    for (const success of [[], [put]]) {
      for (const denied of [
        { compare: [{ key: '/b' }] },
        { failure: [{ requestRange: { key: '/b' } }] },
        { failure: [{ requestPut: { key: '/shared/a' } }] },
        { failure: [{ requestDeleteRange: { key: '/shared/a' } }] },
      ]) {
        expect(status({ ...denied, success })).toBe('permission denied');
        expect(status({ failure: [{ requestTxn: denied }], success })).toBe('permission denied');
      }
    }
  });

  test('allow compaction only with write permission on all keys', () => {
    const compact = (patterns: Patterns) => {
      const { fake, app } = createWithApp(patterns);
      return fake.call('compact', { revision: 1 }, app).status;
    };
    expect(compact({ read: ['/**'], write: ['/etcd/app/**'] })).toBe('permission denied');
    expect(compact({ write: ['/etcd/**'] })).toBe('ok');
  });

  test('reserve the administrative commands for operators, in every protocol', () => {
    const { fake } = createWithApp({ write: ['/**'] });
    const scope = fake.server.credentialVerifier.authenticateCertificate('app').scope();
    for (const kind of [
      'enable',
      'setHistoryLimit',
      'importBegin',
      'importLease',
      'importKeys',
      'importFinish',
    ]) {
      expect(scope.checkCommand({ kind: 'etcd', action: { kind } })?.code).toBe(
        'ERR_ACCESS_DENIED',
      );
    }
  });

  test('are checked again after the read barrier', () => {
    const { fake, app } = createWithApp();
    fake.node.holdsReads = true;
    const read = fake.call('range', { key }, app);
    fake.node.set('/ctl/access/app', accessFile({ read: ['/other'] }, 'app.one'));
    fake.node.releaseReads();
    expect(read.status).toBe('permission denied');
  });
});

test('audits the writes of the branch that ran, with their author', () => {
  const { fake, app } = createWithApp(appPatterns, ['/etcd/app/config/**']);
  fake.call('put', { key }, app);
  const put = (name: string) => [{ requestPut: { key: `/app/config/${name}` } }];
  fake.call('txn', { compare: [{ key, version: 7 }], success: put('a'), failure: put('b') }, app);
  fake.call('deleteRange', { key: '/app/', rangeEnd: '/app0' }, app);
  expect(fake.log).toEqual([
    expect.stringContaining('"client":"app","from":"127.0.0.1","what":"put /etcd/app/config/b="'),
    expect.stringContaining('"what":"deleteRange /etcd/app/**"'),
  ]);
});
