import { expect, test } from 'vitest';
import { limits, utf8 } from '../../../../src/base/index.ts';
import { Authenticator } from '../../../../src/server/api/rpc/auth/authenticator.ts';
import { PermissionWatcher } from '../../../../src/server/api/rpc/auth/permission-watcher.ts';
import type { Secrets } from '../../../../src/server/api/rpc/auth/secrets.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { FakeNode } from './support/fake-node.ts';
import { NativeConversation } from './support/native.ts';
import { silentLogger } from './support/silent.ts';

function createAuthenticator(secrets: Secrets) {
  const clock = new FakeClock();
  const access = new Authenticator({ secrets, node: new FakeNode(), clock, logger: silentLogger });
  const authenticate = (secret: string, program = '', address = '10.0.0.7') => {
    const verdict = access.authenticate(utf8(secret), address, program);
    return verdict.kind === 'accepted' ? verdict.permissions : null;
  };
  const getAccessLevel = (secret: string) => {
    const rights = authenticate(secret);
    return rights && (rights.operatorNode === null ? 'read' : 'write');
  };
  return { access, clock, rightsWith: authenticate, rightOf: getAccessLevel };
}

const watcher = new PermissionWatcher({ node: new FakeNode(), clock: new FakeClock() });
const both = { rw: 'w', ro: 'r', oldRw: 'old-w', oldRo: 'old-r' };

test('grants an old secret the same permissions as its replacement', () => {
  const { rightOf: getAccessLevel } = createAuthenticator(both);
  expect(['w', 'old-w', 'r', 'old-r', 'old', ''].map(getAccessLevel)).toEqual([
    ...['write', 'write', 'read', 'read'],
    ...[null, null],
  ]);
  // A current secret takes precedence, so a reader cannot gain write access through an old secret.
  expect(createAuthenticator({ ...both, oldRw: 'r' }).rightOf('r')).toBe('read');
  expect(createAuthenticator({ ...both, oldRo: 'w' }).rightOf('w')).toBe('write');
});

test('ignores an old secret that equals the current one', () => {
  const { access, rightOf: getAccessLevel } = createAuthenticator({ rw: 'w', ro: '', oldRw: 'w' });
  expect(getAccessLevel('w')).toBe('write');
  expect(access.oldSecrets).toEqual([]);
});

test('tracks the users of an old secret with their connections and last use', () => {
  const { access, clock, rightsWith: authenticate } = createAuthenticator(both);
  authenticate('w', 'new one');
  const rights = authenticate('old-w', 'deploy 1.2');
  if (rights === null) throw new Error('refused');
  const ends = [1, 2].map(() => watcher.watch(rights, '10.0.0.7', () => {}, 'deploy 1.2'));
  clock.pass(60_000);
  const [writes, reads] = access.oldSecrets;
  const deploy = { program: 'deploy 1.2', address: '10.0.0.7' };
  expect(writes).toEqual({ secret: 'rw', users: [{ ...deploy, connections: 2, agoMs: 0 }] });
  expect(reads).toEqual({ secret: 'ro', users: [] });
  for (const end of ends) end();
  clock.pass(5000);
  expect(access.oldSecrets[0]?.users).toEqual([{ ...deploy, connections: 0, agoMs: 5000 }]);
});

test('evicts disconnected users before connected ones at the limit', () => {
  const { access, rightsWith: authenticate } = createAuthenticator(both);
  const rights = authenticate('old-r', 'stays');
  if (rights === null) throw new Error('refused');
  watcher.watch(rights, '10.0.0.7', () => {}, 'stays');
  for (let i = 0; i < 2 * limits.oldSecretUsersMax; i++) authenticate('old-r', `job ${i}`);
  const users = access.oldSecrets[1]?.users ?? [];
  expect(users).toHaveLength(limits.oldSecretUsersMax);
  expect(users[0]).toMatchObject({ program: 'stays', connections: 1 });
});

test('reports the users of old secrets in health only to operators', () => {
  const reportedTo = (secret: string, secrets: Secrets = both) => {
    const conversation = new NativeConversation({ ...secrets, secret });
    conversation.ask({ kind: 'health', tag: 1 });
    const [reply] = conversation.replies;
    return reply?.kind === 'health' ? reply.health.oldSecrets : reply;
  };
  expect(reportedTo('old-w')).toMatchObject([{ secret: 'rw', users: [{ connections: 1 }] }, {}]);
  expect(reportedTo('w')).toMatchObject([{ users: [] }, { users: [] }]);
  expect(reportedTo('r')).toBeNull();
  expect(reportedTo('w', { rw: 'w', ro: '' })).toBeNull();
});
