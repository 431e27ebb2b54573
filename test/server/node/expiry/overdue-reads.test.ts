// A read of the latest state misses a file that only awaits its deletion.
import { expect, test } from 'vitest';
import { utf8 } from '../../../../src/base/index.ts';
import { LegacyConversation } from '../../api/rpc/support/doozer.ts';
import { get, NativeConversation, request } from '../../api/rpc/support/native.ts';

function writeOverdueFile(node): number {
  const { revision } = node.apply({
    kind: 'set',
    path: '/token',
    body: utf8('t'),
    guard: -1,
    ttlMs: 1000,
  });
  node.apply({ kind: 'advanceTime', timeMs: 3_600_000 });
  return revision;
}

test.each([
  ['an operator', {}],
  ['a client that may only read', { rw: 'w', ro: 'r', secret: 'r' }],
])('in the native protocol, for %s, unless the read names a revision', (_, secrets) => {
  const conversation = new NativeConversation(secrets);
  const rev = writeOverdueFile(conversation.node);
  const stat = request('stat', { path: '/token' });
  for (const each of [get('/token'), get('/token', 0), stat]) conversation.ask(each);
  for (const each of [get('/token'), stat]) conversation.ask({ ...each, rev });
  expect(conversation.replies.map(({ revision }) => revision)).toEqual([0, 0, 0, rev, rev]);
  expect(conversation.replies[2].what).toBe('missing');
});

test.each(['GET', 'STAT'])('with the legacy verb %s', (verb) => {
  const conversation = new LegacyConversation();
  const missing = conversation.ask(verb, { path: '/token' });
  const rev = writeOverdueFile(conversation.node);
  expect(conversation.ask(verb, { path: '/token' })).toBe(missing);
  expect(conversation.ask(verb, { path: '/token', rev })).not.toBe(missing);
});
