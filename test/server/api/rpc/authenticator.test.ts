import { expect, test } from 'vitest';
import { AuthThrottle, limits, utf8 } from '../../../../src/base/index.ts';
import { Authenticator } from '../../../../src/server/api/rpc/auth/authenticator.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { LegacyConversation } from './support/doozer.ts';
import { FakeNode } from './support/fake-node.ts';

const createAuthenticator = (rw: string, ro: string, clock = new FakeClock()) =>
  new Authenticator({ secrets: { rw, ro }, node: new FakeNode(), clock });

function getAccessLevel(rw: string, ro: string, given: string): 'write' | 'read' | 'none' {
  const verdict = createAuthenticator(rw, ro).authenticate(utf8(given), '');
  if (verdict.kind !== 'accepted') return 'none';
  return verdict.permissions.operatorNode === null ? 'read' : 'write';
}

test('derives anonymous permissions from the configured secrets', () => {
  expect(getAccessLevel('', '', '')).toBe('write');
  expect(getAccessLevel('w', '', '')).toBe('none');
  const secrets = { rw: 'w', ro: '', allowsAnonymousReads: true };
  const deps = { secrets, node: new FakeNode(), clock: new FakeClock() };
  expect(new Authenticator(deps).anonymousAccess).toBe('read');
  expect(getAccessLevel('w', 'r', '')).toBe('none');
  // The daemon rejects this configuration at startup. This class behaves like the original doozerd.
  expect(getAccessLevel('', 'r', '')).toBe('write');
});

test('accepts only an exact match of the secret', () => {
  expect(getAccessLevel('secret', 'r', 'secret')).toBe('write');
  for (const wrong of ['secre', 'secrets', 'Secret', 'secreT', 'secretsecret', 's', '\0']) {
    expect(getAccessLevel('secret', 'r', wrong), wrong).toBe('none');
  }
  expect(getAccessLevel('same', 'same', 'same')).toBe('write');
  expect(getAccessLevel('é', '', 'é')).toBe('write');
});

const denied = 'OTHER "permission denied"';

test('applies an ACCESS immediately even if its response is queued behind a REV', () => {
  const conversation = new LegacyConversation({ rw: 'w', ro: 'r' });
  conversation.node.holdsReads = true;
  conversation.ask('REV', { tag: 1 });
  conversation.ask('ACCESS', { tag: 2, value: 'w' });
  conversation.ask('NOP', { tag: 3 });
  expect(conversation.answers).toEqual(['tag=3']);
  conversation.node.releaseReads();
  expect(conversation.answers).toEqual(['tag=3', 'tag=1 rev=1', 'tag=2']);
});

test('delays the response to a wrong secret with exponential backoff and stalls the connection', () => {
  const conversation = new LegacyConversation({ rw: 'w', ro: 'r' });
  for (const waitMs of [100, 200, 400, 800, 1600, 2000, 2000]) {
    expect(conversation.ask('ACCESS', { value: 'guess' })).toBe('nothing');
    expect(conversation.session.client.isAtCapacity).toBe(true);
    const before = conversation.capacityEvents;
    conversation.clock.pass(waitMs - 1);
    expect(conversation.session.client.isAtCapacity).toBe(true);
    conversation.clock.pass(1);
    expect(conversation.answers.at(-1)).toBe(denied);
    expect([conversation.session.client.isAtCapacity, conversation.capacityEvents]).toEqual([
      false,
      before + 1,
    ]);
  }
  conversation.clock.pass(limits.wrongSecretResetMs + 1);
  conversation.ask('ACCESS', { value: 'guess' });
  conversation.clock.pass(limits.wrongSecretMsMin);
  expect(
    conversation.session.client.isAtCapacity,
    'the backoff resets after a minute without failures',
  ).toBe(false);
});

test('cancels the delay timer when the client disconnects', () => {
  const conversation = new LegacyConversation({ rw: 'w', ro: 'r' });
  conversation.ask('ACCESS', { value: 'guess' });
  expect(conversation.clock.timers).toBe(1);
  conversation.session.close();
  expect(conversation.clock.timers).toBe(0);
});

test('throttles guesses per address, across connections, without affecting other addresses', () => {
  const clock = new FakeClock();
  const access = createAuthenticator('w', '', clock);
  const authenticate = (secret: string, address: string) =>
    access.authenticate(utf8(secret), address).kind;
  const spent = Array.from({ length: 100 }, () => authenticate('guess', '10.0.0.9'));
  expect(spent.filter((kind) => kind === 'rejected')).toHaveLength(limits.wrongSecretsPendingMax);
  expect(
    authenticate('w', '10.0.0.9'),
    'a correct guess must be indistinguishable from a wrong one',
  ).toBe('throttled');
  expect(authenticate('', '10.0.0.9'), 'an empty secret is not a guess').toBe('rejected');
  expect(authenticate('w', '10.0.0.8')).toBe('accepted');
  clock.pass(limits.wrongSecretMsMax);
  expect(authenticate('w', '10.0.0.9')).toBe('accepted');
});

test('counts guesses per machine and bounds the number of tracked machines', () => {
  const guesses = new AuthThrottle();
  const first = limits.wrongSecretMsMin;
  expect(guesses.recordFailure('2001:db8:1:2::1', 0)).toBe(first);
  expect(guesses.recordFailure('2001:db8:1:2:ffff::9', 0), 'the same /64').toBe(2 * first);
  expect(guesses.recordFailure('2001:db8:1:3::1', 0)).toBe(first);
  expect(guesses.recordFailure('10.0.0.1', 0)).toBe(first);
  expect(guesses.recordFailure('::ffff:10.0.0.1', 0), 'the same machine').toBe(2 * first);
  for (let i = 0; i < limits.wrongSecretAddressesMax + 10; i++)
    guesses.recordFailure(`host-${i}`, 0);
  expect(guesses.trackedAddressCount).toBe(limits.wrongSecretAddressesMax);
  expect(guesses.recordFailure('10.0.0.1', 0), 'forgotten').toBe(first);
});
