import { expect, test } from 'vitest';
import { limits, utf8 } from '../../../../src/base/index.ts';
import { Access, type Secrets } from '../../../../src/server/api/rpc/auth/access.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { FakeNode } from './support/fake-node.ts';
import { NativeConversation } from './support/native.ts';
import { silentLogger } from './support/silent.ts';

function accessWith(secrets: Secrets) {
  const clock = new FakeClock();
  const access = new Access({ secrets, node: new FakeNode(), clock, logger: silentLogger });
  const rightsWith = (secret: string, program = '', address = '10.0.0.7') => {
    const verdict = access.judge(utf8(secret), address, program);
    return verdict.kind === 'right' ? verdict.rights : null;
  };
  const rightOf = (secret: string) => {
    const rights = rightsWith(secret);
    return rights && (rights.operator === null ? 'read' : 'write');
  };
  return { access, clock, rightsWith, rightOf };
}

const both = { rw: 'w', ro: 'r', oldRw: 'old-w', oldRo: 'old-r' };

test('grants an old secret the same permissions as its replacement', () => {
  const { rightOf } = accessWith(both);
  expect(['w', 'old-w', 'r', 'old-r', 'old', ''].map(rightOf)).toEqual([
    ...['write', 'write', 'read', 'read'],
    ...[null, null],
  ]);
  // A current secret takes precedence, so a reader cannot gain write access through an old secret.
  expect(accessWith({ ...both, oldRw: 'r' }).rightOf('r')).toBe('read');
  expect(accessWith({ ...both, oldRo: 'w' }).rightOf('w')).toBe('write');
});

test('ignores an old secret that equals the current one', () => {
  const { access, rightOf } = accessWith({ rw: 'w', ro: '', oldRw: 'w' });
  expect(rightOf('w')).toBe('write');
  expect(access.oldSecrets).toEqual([]);
});

test('tracks the users of an old secret with their connections and last use', () => {
  const { access, clock, rightsWith } = accessWith(both);
  rightsWith('w', 'new one');
  const rights = rightsWith('old-w', 'deploy 1.2');
  if (rights === null) throw new Error('refused');
  const ends = [1, 2].map(() => access.follow(rights, '10.0.0.7', () => {}, 'deploy 1.2'));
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
  const { access, rightsWith } = accessWith(both);
  const rights = rightsWith('old-r', 'stays');
  if (rights === null) throw new Error('refused');
  access.follow(rights, '10.0.0.7', () => {}, 'stays');
  for (let i = 0; i < 2 * limits.oldSecretUsersMax; i++) rightsWith('old-r', `job ${i}`);
  const users = access.oldSecrets[1]?.users ?? [];
  expect(users).toHaveLength(limits.oldSecretUsersMax);
  expect(users[0]).toMatchObject({ program: 'stays', connections: 1 });
});

test('reports the users of old secrets in health only to operators', () => {
  const told = (secret: string, secrets: Secrets = both) => {
    const talk = new NativeConversation({ ...secrets, secret });
    talk.ask({ kind: 'health', tag: 1 });
    const [reply] = talk.replies;
    return reply?.kind === 'health' ? reply.health.oldSecrets : reply;
  };
  expect(told('old-w')).toMatchObject([{ secret: 'rw', users: [{ connections: 1 }] }, {}]);
  expect(told('w')).toMatchObject([{ users: [] }, { users: [] }]);
  expect(told('r')).toBeNull();
  expect(told('w', { rw: 'w', ro: '' })).toBeNull();
});
