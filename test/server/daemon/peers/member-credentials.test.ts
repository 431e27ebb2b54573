import { expect, test } from 'vitest';
import { MemberCredentials } from '../../../../src/server/daemon/peers/member-credentials.ts';

const create = (address: string, getSecret: () => string | null) =>
  new MemberCredentials({
    getAddress: () => address,
    getSecret,
    listNodeAddresses: () => ['a:1', 'b:1'],
  });

test('a proof needs the current secret, and must be addressed to a member', () => {
  const a = create('a:1', () => 'new');
  const accepts = (secret, to) =>
    a.isFromMember(create('moved:1', () => secret).createHeaders(to, 'client'), 'client');
  expect(accepts('new', 'A:1')).toBe(true);
  expect([accepts('old', 'a:1'), accepts(null, 'a:1'), accepts('new', 'gone:1')]).toEqual([
    false,
    false,
    false,
  ]);
  for (const value of ['', '.', `YTox.${'é'.repeat(64)}`, `YTox.${'0'.repeat(64)}`])
    expect(a.isFromMember({ 'doozer-proof': value, 'doozer-ticket': value }, 'peer')).toBe(false);
});

test('a member with an outdated secret returns a ticket, which lasts until the secret changes', () => {
  let secret = 'new';
  const [a, b] = [create('a:1', () => secret), create('b:1', () => 'old')];
  b.collectTicket(a.createHeaders('b:1', 'peer'));
  expect(a.isFromMember(b.createHeaders('a:1', 'peer'), 'peer')).toBe(true);
  expect(a.isFromMember(b.createHeaders('other:1', 'peer'), 'peer')).toBe(false);
  secret = 'newer';
  expect(a.isFromMember(b.createHeaders('a:1', 'peer'), 'peer')).toBe(false);
});
