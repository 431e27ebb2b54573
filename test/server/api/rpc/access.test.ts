import { expect, test } from 'vitest';
import { Guesses, limits, utf8 } from '../../../../src/base/index.ts';
import { Access } from '../../../../src/server/api/rpc/auth/access.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { Conversation } from './support/doozer.ts';
import { FakeNode } from './support/fake-node.ts';

const accessWith = (rw: string, ro: string, clock = new FakeClock()) =>
  new Access({ secrets: { rw, ro }, node: new FakeNode(), clock });

function rightOf(rw: string, ro: string, given: string): 'write' | 'read' | 'none' {
  const verdict = accessWith(rw, ro).judge(utf8(given), '');
  if (verdict.kind !== 'right') return 'none';
  return verdict.rights.operator === null ? 'read' : 'write';
}

test('derives anonymous permissions from the configured secrets', () => {
  expect(rightOf('', '', '')).toBe('write');
  expect(rightOf('w', '', '')).toBe('read');
  expect(rightOf('w', 'r', '')).toBe('none');
  // The daemon rejects this configuration at startup. This class behaves like the original doozerd.
  expect(rightOf('', 'r', '')).toBe('write');
});

test('accepts only an exact match of the secret', () => {
  expect(rightOf('secret', 'r', 'secret')).toBe('write');
  for (const wrong of ['secre', 'secrets', 'Secret', 'secreT', 'secretsecret', 's', '\0']) {
    expect(rightOf('secret', 'r', wrong), wrong).toBe('none');
  }
  expect(rightOf('same', 'same', 'same')).toBe('write');
  expect(rightOf('é', '', 'é')).toBe('write');
});

const denied = 'OTHER "permission denied"';

test('applies an ACCESS immediately even if its response is queued behind a REV', () => {
  const talk = new Conversation({ rw: 'w', ro: 'r' });
  talk.node.holdsReads = true;
  talk.ask('REV', { tag: 1 });
  talk.ask('ACCESS', { tag: 2, value: 'w' });
  talk.ask('NOP', { tag: 3 });
  expect(talk.answers).toEqual(['tag=3']);
  talk.node.releaseReads();
  expect(talk.answers).toEqual(['tag=3', 'tag=1 rev=1', 'tag=2']);
});

test('delays the response to a wrong secret with exponential backoff and stalls the connection', () => {
  const talk = new Conversation({ rw: 'w', ro: 'r' });
  for (const waitMs of [100, 200, 400, 800, 1600, 2000, 2000]) {
    expect(talk.ask('ACCESS', { value: 'guess' })).toBe('nothing');
    expect(talk.session.client.full).toBe(true);
    const rooms = talk.room;
    talk.clock.pass(waitMs - 1);
    expect(talk.session.client.full).toBe(true);
    talk.clock.pass(1);
    expect(talk.answers.at(-1)).toBe(denied);
    expect([talk.session.client.full, talk.room]).toEqual([false, rooms + 1]);
  }
  talk.clock.pass(limits.wrongSecretForgottenMs + 1);
  talk.ask('ACCESS', { value: 'guess' });
  talk.clock.pass(limits.wrongSecretMsMin);
  expect(talk.session.client.full, 'the backoff resets after a minute without failures').toBe(
    false,
  );
});

test('cancels the delay timer when the client disconnects', () => {
  const talk = new Conversation({ rw: 'w', ro: 'r' });
  talk.ask('ACCESS', { value: 'guess' });
  expect(talk.clock.timers).toBe(1);
  talk.session.close();
  expect(talk.clock.timers).toBe(0);
});

test('throttles guesses per address, across connections, without affecting other addresses', () => {
  const clock = new FakeClock();
  const access = accessWith('w', '', clock);
  const judge = (secret: string, address: string) => access.judge(utf8(secret), address).kind;
  const spent = Array.from({ length: 100 }, () => judge('guess', '10.0.0.9'));
  expect(spent.filter((kind) => kind === 'wrong')).toHaveLength(limits.wrongSecretsPendingMax);
  expect(judge('w', '10.0.0.9'), 'a correct guess must be indistinguishable from a wrong one').toBe(
    'unheard',
  );
  expect(judge('', '10.0.0.9'), 'an empty secret is not a guess').toBe('right');
  expect(judge('w', '10.0.0.8')).toBe('right');
  clock.pass(limits.wrongSecretMsMax);
  expect(judge('w', '10.0.0.9')).toBe('right');
});

test('counts guesses per machine and bounds the number of tracked machines', () => {
  const guesses = new Guesses();
  const first = limits.wrongSecretMsMin;
  expect(guesses.failed('2001:db8:1:2::1', 0)).toBe(first);
  expect(guesses.failed('2001:db8:1:2:ffff::9', 0), 'the same /64').toBe(2 * first);
  expect(guesses.failed('2001:db8:1:3::1', 0)).toBe(first);
  expect(guesses.failed('10.0.0.1', 0)).toBe(first);
  expect(guesses.failed('::ffff:10.0.0.1', 0), 'the same machine').toBe(2 * first);
  for (let i = 0; i < limits.wrongSecretAddressesMax + 10; i++) guesses.failed(`host-${i}`, 0);
  expect(guesses.size).toBe(limits.wrongSecretAddressesMax);
  expect(guesses.failed('10.0.0.1', 0), 'forgotten').toBe(first);
});
