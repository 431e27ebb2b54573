import { expect, test } from 'vitest';
import { decodeUtf8, limits, noBytes } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import type { Host } from '../../../../src/io/interfaces/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { accessFile, type Patterns } from './support/accounts.ts';
import { LegacyConversation } from './support/doozer.ts';
import { del, get, NativeConversation, request, set } from './support/native.ts';

const nodeSecrets = { rw: 'w', ro: 'r' };

/** Creates the account `app` and returns a connection authenticated with its secret. */
function connectAsApp(rights: Patterns, files: Readonly<Record<string, string>> = {}) {
  const node = new NativeConversation(nodeSecrets).node;
  node.found();
  for (const [path, body] of Object.entries(files)) node.set(path, body);
  node.set('/ctl/access/app', accessFile(rights, 'app.one'));
  return new NativeConversation({ ...nodeSecrets, node, secret: 'app.one' });
}

const walk = (glob: string) => request('walk', { glob });
const list = (path: string) => request('list', { path });

const files = {
  '/config/a': '1',
  '/config/b/c': '2',
  '/private/x': '3',
  '/svc/web/1/addr': 'here',
  '/svc/web/1/key': 'secret',
};

test('shows an account only the paths that its globs match', () => {
  const conversation = connectAsApp({ read: ['/config/**', '/svc/*/*/addr'] }, files);
  expect(conversation.ask(get('/config/a'))).toMatch(/^9 value .* "1"/);
  expect(conversation.ask(get('/private/x'))).toBe('9 ERR_ACCESS_DENIED');
  expect(conversation.detail).toBe('permission denied: this needs permission to read "/private/x"');
  expect(conversation.ask(get('/private/none'))).toBe('9 ERR_ACCESS_DENIED');
  expect(conversation.ask(list('/'))).toMatch(/ config,svc$/);
  expect(conversation.ask(list('/svc/web/1'))).toMatch(/ addr$/);
  expect(conversation.ask(request('stat', { path: '/svc/web/1' }))).toMatch(
    / directory .* count=1$/,
  );
  expect(conversation.ask(list('/private'))).toBe('1 ERR_ACCESS_DENIED');
  expect(conversation.ask(walk('/**'))).toMatch(
    / \/config\/a@\d+,\/config\/b\/c@\d+,\/svc\/web\/1\/addr@\d+$/,
  );
  expect(conversation.ask(walk('/private/**'))).toBe('1 ERR_ACCESS_DENIED');
  expect(conversation.ask(walk('/ctl/access/*'))).toBe('1 ERR_ACCESS_DENIED');
  expect(conversation.detail).toContain('the read-write secret of the nodes');
});

test('lets an account write where its globs match, but never below /ctl', () => {
  const conversation = connectAsApp({
    read: ['/**'],
    write: ['/config/**', '/queue/*', '/one', '/ctl/**'],
  });
  expect(conversation.ask(set(1, '/config/x', ''))).toMatch(/^1 revision/);
  expect(conversation.ask(del(1, '/config/x'))).toMatch(/^1 revision/);
  for (const path of ['/config', '/other', '/ctl/cal/1', '/ctl/access/app', '/ctl']) {
    expect(conversation.ask(set(1, path, '')), path).toBe('1 ERR_ACCESS_DENIED');
  }
  const create = (prefix: string) =>
    conversation.ask(request('create', { prefix, body: new Uint8Array() }));
  expect(create('/queue/')).toMatch(/^1 created/);
  expect(create('/config/a/b')).toMatch(/^1 created/);
  expect(create('/one'), 'the created file has a different path').toBe('1 ERR_ACCESS_DENIED');
  const transact = (fields: object) => conversation.ask(request('transact', fields));
  const path = '/ctl/access/app';
  expect(transact({ compares: [{ kind: 'exists', path, exists: true }] })).toBe(
    '1 ERR_ACCESS_DENIED',
  );
  expect(transact({ ifFalse: [{ kind: 'get', path }] })).toBe('1 ERR_ACCESS_DENIED');
  expect(conversation.ask(request('change', { change: {}, ifMembershipAt: null }))).toBe(
    '1 ERR_ACCESS_DENIED',
  );
  expect(conversation.ask(request('state', { credits: 1 }))).toBe('1 ERR_ACCESS_DENIED');
});

test.each([
  ['/mine/leased', true],
  ['/mine/other', undefined],
  ['/private/none', undefined],
  ['no path', undefined],
])('answers a revocation that asks whether "%s" is gone with %s', (path, isGone) => {
  const rights = { read: ['/mine/**'], write: ['/mine/**'] };
  const { replies, session } = connectAsApp(rights, { '/mine/other': '' });
  session.handle(request('grant', { lengthMs: 10_000, window: 0 }));
  const { lease } = replies.pop();
  session.handle({ ...set(1, '/mine/leased', ''), lease });
  session.handle(request('revoke', { lease, path }));
  const reply = replies.pop();
  expect([reply.kind, reply.isGone]).toEqual(['revision', isGone]);
});

test('does not reveal the conflicting path of a failed write unless it is readable', () => {
  const conversation = connectAsApp(
    { write: ['/a', '/b/c/*', '/d/**'] },
    { '/a/hidden': '', '/b/c': '', '/d/e': '' },
  );
  expect(conversation.ask(set(1, '/a', ''))).toMatch(/^1 ERR_ACCESS_DENIED/);
  expect(conversation.detail).toBe(
    'permission denied: this needs permission to read the conflicting path',
  );
  expect(conversation.ask(set(1, '/b/c/d', ''))).toMatch(/^1 ERR_ACCESS_DENIED/);
  expect(conversation.ask(set(1, '/a', '', -5))).toMatch(/^1 ERR_ACCESS_DENIED/);
  expect(conversation.ask(set(1, '/d/e/f', ''))).toMatch(/^1 ERR_NOT_DIRECTORY/);
});

test('sends a watch only readable events and follows permission changes', () => {
  const conversation = connectAsApp({ read: ['/config/**'] });
  const { node } = conversation;
  const from = node.state.revision + 1;
  conversation.ask(request('watch', { glob: '/**', from }));
  node.set('/private/x', '1');
  node.set('/config/x', '2');
  expect(conversation.takeReplies().join()).toMatch(/^1 events set \/config\/x@\d+ progress=\d+$/);
  node.set('/ctl/access/app', accessFile({ read: ['/private/*'] }, 'app.one'));
  node.set('/config/x', '3');
  node.set('/private/x', '4');
  expect(conversation.takeReplies().join()).toMatch(/^1 events set \/private\/x@/);
  expect(conversation.ask(get('/config/x'))).toBe('9 ERR_ACCESS_DENIED');
});

test('ends the waits of a revoked secret and rejects its further requests', () => {
  const conversation = connectAsApp({ read: ['/**'] });
  conversation.ask(request('watch', { tag: 1, glob: '/**', from: 1000 }));
  conversation.ask(request('wait', { tag: 2, glob: '/x', rev: 1000 }));
  conversation.clock.pass(limits.accessCheckMs);
  expect(conversation.takeReplies()).toEqual([]);
  conversation.node.set('/ctl/access/app', accessFile({ read: ['/**'] }, 'app.two'));
  conversation.clock.pass(limits.accessCheckMs);
  expect(conversation.takeReplies()).toEqual(['1 ERR_ACCESS_DENIED', '2 ERR_ACCESS_DENIED']);
  expect(conversation.ask(get('/x'))).toBe('9 ERR_ACCESS_DENIED');
  expect(conversation.ask(request('rev'))).toMatch(/^1 revision/);
  expect(
    () => new NativeConversation({ ...nodeSecrets, node: conversation.node, secret: 'app.one' }),
  ).toThrow('permission denied');
});

test('revokes anonymous access once the first account exists', () => {
  const conversation = new NativeConversation({ rw: 'w', anonymousRead: true });
  conversation.node.found();
  conversation.node.set('/x', '1');
  conversation.ask(request('watch', { glob: '/**', from: 1000 }));
  expect(conversation.ask(get('/x'))).toMatch(/^9 value/);
  conversation.node.set('/ctl/access/app', accessFile({}, 'app.one'));
  expect(conversation.ask(get('/x'))).toBe('9 ERR_ACCESS_DENIED');
  expect(conversation.detail).toBe('permission denied: this needs a secret');
  for (const kind of ['status', 'members', 'health'] as const) {
    expect(conversation.ask(request(kind))).toBe('1 ERR_ACCESS_DENIED');
  }
  expect(conversation.ask(request('rev'))).toMatch(/^1 revision/);
  expect(conversation.ask(request('self'))).toMatch(/^1 self/);
  conversation.takeReplies();
  conversation.clock.pass(limits.accessCheckMs);
  expect(conversation.takeReplies()).toEqual(['1 ERR_ACCESS_DENIED']);
});

test('rejects account secrets after a long time without a leader', () => {
  const conversation = connectAsApp({ read: ['/**'] });
  conversation.ask(request('watch', { glob: '/**', from: 1000 }));
  conversation.node.age = null;
  conversation.clock.pass(limits.accessLeaderlessMs);
  expect(conversation.takeReplies()).toEqual([]);
  conversation.clock.pass(limits.accessCheckMs);
  expect(conversation.takeReplies()).toEqual(['1 ERR_NO_LEADER']);
  expect(conversation.ask(get('/x'))).toBe('9 ERR_NO_LEADER');
  const open = () =>
    new NativeConversation({
      ...nodeSecrets,
      node: conversation.node,
      clock: conversation.clock,
      secret: 'app.one',
    });
  expect(open).toThrow('no contact with a leader');
  conversation.node.age = 0;
  expect(conversation.ask(get('/x'))).toMatch(/^9 value/);
});

test('applies account permissions to a legacy client', () => {
  const conversation = new LegacyConversation(nodeSecrets);
  conversation.node.found();
  conversation.node.set('/config/a', '1');
  conversation.node.set('/private/x', '2');
  conversation.node.set('/ctl/access/app', accessFile({ write: ['/config/*'] }, 'app.one'));
  const denied = 'OTHER "permission denied: this needs a secret"';
  expect(conversation.ask('GET', { path: '/config/a' })).toBe(denied);
  expect(conversation.ask('ACCESS', { value: 'app.one' })).toBe('empty');
  expect(conversation.ask('GET', { path: '/config/a' })).toBe('rev=1 value="1"');
  expect(conversation.ask('GET', { path: '/private/x' })).toMatch(
    /^OTHER "permission denied: this needs permission/,
  );
  expect(conversation.ask('GETDIR', { path: '/', offset: 1 })).toBe('RANGE');
  expect(conversation.ask('WALK', { path: '/**', offset: 1 })).toBe('RANGE');
  expect(conversation.ask('SET', { path: '/config/a', rev: -1 })).toMatch(/^rev=/);
  conversation.node.apply({ kind: 'delete', path: '/ctl/access/app' as never, guard: -1 });
  conversation.clock.pass(limits.accessCheckMs);
  expect(conversation.answers.at(-1)).toMatch(/^dropped: permission denied/);
});

test('lets the read-only secret read everything except the account files', () => {
  const { node } = connectAsApp({}, files);
  node.set('/ctl/seen/app', '{}');
  node.set('/ctl/x', '');
  const conversation = new NativeConversation({ ...nodeSecrets, node, secret: 'r' });
  const stat = (path: string) => conversation.ask(request('stat', { path }));
  expect(conversation.ask(get('/private/x'))).toMatch(/^9 value/);
  expect(stat('/')).toMatch(/ count=4$/);
  expect(stat('/ctl')).toMatch(/ count=1$/);
  expect(conversation.ask(walk('/ctl/**'))).toMatch(/ \/ctl\/x@\d+$/);
  expect(conversation.ask(get('/ctl/access/app'))).toBe('9 ERR_ACCESS_DENIED');
  node.apply({ kind: 'delete', path: '/ctl/x' as never, guard: -1 });
  expect(stat('/')).toMatch(/ count=3$/);
  expect(conversation.ask(list('/'))).toMatch(/ config,private,svc$/);
});

test('records when and from where an account was last seen, at most every ten minutes', () => {
  const startMs = Date.UTC(2026, 11, 23, 14, 5, 7);
  const clock = new FakeClock();
  const host = { wallClockMs: () => startMs + clock.now() } as Host;
  const { node } = connectAsApp({ read: ['/**'] });
  const seen = () => {
    const file = node.state.files.get(path('/ctl/seen/app'));
    return file && decodeUtf8(file.body);
  };
  const open = () =>
    new NativeConversation({ ...nodeSecrets, node, clock, host, secret: 'app.one', address: 'h' });
  open();
  expect(seen()).toBe('{"at":"2026-12-23T14:05:07Z","address":"h"}');
  const { revision } = node.state;
  open();
  clock.pass(limits.lastSeenUpdateMs - 1);
  expect(node.state.revision, 'another node would not write it either').toBe(revision);
  clock.pass(limits.lastSeenUpdateMs / 10);
  expect(seen()).toMatch(/^{"at":"2026-12-23T14:15/);
  node.apply({ kind: 'delete', path: path('/ctl/access/app'), guard: -1 });
  node.apply({ kind: 'delete', path: path('/ctl/seen/app'), guard: -1 });
  clock.pass(2 * limits.lastSeenUpdateMs);
  expect(seen()).toBeUndefined();
});

test('records the use of an old secret immediately, and then at most every minute', () => {
  const startMs = Date.UTC(2026, 11, 23, 14, 5, 7);
  const clock = new FakeClock();
  const host = { wallClockMs: () => startMs + clock.now() } as Host;
  const { node } = connectAsApp({ read: ['/**'] });
  const seen = () =>
    JSON.parse(decodeUtf8(node.state.files.get(path('/ctl/seen/app'))?.body ?? noBytes));
  const open = (secret: string, address: string) =>
    new NativeConversation({ ...nodeSecrets, node, clock, host, secret, address });
  const longLived = open('app.one', 'a');
  expect(seen()).toEqual({ at: '2026-12-23T14:05:07Z', address: 'a' });
  open('app.one', 'exited').session.close();
  node.set('/ctl/access/app', accessFile({ read: ['/**'] }, 'app.one', 'app.two'));
  clock.pass(2 * limits.accessCheckMs);
  const old = { at: '2026-12-23T14:05:08Z', address: 'a' };
  expect(seen()).toEqual({ ...old, old });
  open('app.two', 'b').session.close();
  expect(seen()).toEqual({ at: '2026-12-23T14:05:08Z', address: 'b', old });
  const { revision } = node.state;
  clock.pass(limits.oldSecretLastSeenUpdateMs / 2);
  expect(node.state.revision).toBe(revision);
  clock.pass(limits.oldSecretLastSeenUpdateMs);
  expect(seen().old.at).toMatch(/^2026-12-23T14:06/);
  longLived.session.close();
});

test('audits changes below /ctl and of the log level with client, address and outcome', () => {
  const lines: string[] = [];
  const options = { ...nodeSecrets, secret: 'w', address: '10.0.0.7', logger: lineLogger(lines) };
  const conversation = new NativeConversation(options);
  conversation.node.found();
  const put = (path: string) => ({ kind: 'set', path, body: new Uint8Array(), rev: -1, lease: 0 });
  const exists = { kind: 'exists', path: '/x', exists: true };
  conversation.ask(set(1, '/config', ''));
  conversation.ask(set(1, '/ctl/cal/1', ''));
  conversation.ask(set(1, '/ctl/cal/1', '', 1));
  conversation.ask(
    request('transact', { compares: [exists], ifTrue: [put('/ctl/a')], ifFalse: [put('/x')] }),
  );
  conversation.ask(
    request('transact', { compares: [exists], ifTrue: [put('/ctl/a')], ifFalse: [put('/x')] }),
  );
  conversation.ask(request('logLevel', { level: 'debug' }));
  const line = (what: string, outcome: string) =>
    `info audit ${JSON.stringify({ client: 'operator', from: '10.0.0.7', what, outcome })}`;
  expect(lines).toEqual([
    line('set /ctl/cal/1', 'revision 2'),
    line('set /ctl/cal/1', 'ERR_REV_MISMATCH'),
    line('set /ctl/a', 'revision 5'),
    line('log level debug', 'done'),
  ]);
});

test('with -audit, logs changes to matching files without their values', () => {
  const lines: string[] = [];
  const options = { logger: lineLogger(lines), address: '10.0.0.7', audit: ['/config/**', '/a'] };
  const conversation = new NativeConversation(options);
  conversation.node.found();
  const line = (what: string, outcome: string) =>
    `info audit ${JSON.stringify({ client: '', from: '10.0.0.7', what, outcome })}`;
  for (const path of ['/config/a/b', '/config', '/a', '/b'])
    conversation.ask(set(1, path, 'hidden'));
  conversation.ask(request('delete', { path: '/a', rev: 1 }));
  conversation.ask(request('delete', { path: '/a', rev: -1 }));
  conversation.ask(request('create', { prefix: '/config/n-', body: new Uint8Array(), lease: 0 }));
  expect(lines).toEqual([
    line('set /config/a/b', 'revision 1'),
    line('set /a', 'revision 3'),
    line('delete /a', 'ERR_REV_MISMATCH'),
    line('delete /a', 'revision 6'),
    line('create /config/n-', 'revision 7'),
  ]);
});

test('rejects creating an account when the nodes have no secret', () => {
  const lines: string[] = [];
  const conversation = new NativeConversation({ logger: lineLogger(lines) });
  conversation.node.found();
  expect(conversation.ask(set(1, '/ctl/access/app', accessFile({}, 'app.one')))).toBe(
    '1 ERR_ACCESS_DENIED',
  );
  expect(conversation.detail).toBe(
    'permission denied: this needs DOOZERD_SECRET, set on all nodes',
  );
  expect(lines).toEqual([]);
  // An account left over from when the nodes had a secret.
  conversation.node.set('/ctl/access/app', accessFile({}, 'app.one'));
  expect(conversation.ask(get('/x'))).toBe('9 ERR_ACCESS_DENIED');
  expect(conversation.ask(get('/x'))).toBe('9 ERR_ACCESS_DENIED');
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain('no operator can administer it');
});

test('takes no file for an account in data that predates accounts', () => {
  const conversation = new NativeConversation({ rw: 'w', secret: 'w' });
  conversation.node.found({}, 2);
  conversation.node.set('/ctl/access/app', accessFile({}, 'app.one'));
  const { node } = conversation;
  expect(new NativeConversation({ rw: 'w', anonymousRead: true, node }).ask(get('/x'))).toMatch(
    /^9 value/,
  );
  expect(() => new NativeConversation({ rw: 'w', node, secret: 'app.one' })).toThrow(
    'permission denied',
  );
});

test('grants no permissions for an invalid account file', () => {
  const conversation = connectAsApp({ read: ['/**'] });
  const many = Array.from({ length: limits.accessPatternsMax + 1 }, (_, i) => `/${i}`);
  for (const text of ['', '{"read":["x"]}', accessFile({ read: many }, 'app.one')]) {
    conversation.node.set('/ctl/access/app', text);
    expect(conversation.ask(get('/x')), text).toBe('9 ERR_ACCESS_DENIED');
  }
  conversation.node.set('/ctl/access/app', accessFile({ read: many.slice(1) }, 'app.one'));
  expect(conversation.ask(get('/1'))).toMatch(/^9 value/);
});
