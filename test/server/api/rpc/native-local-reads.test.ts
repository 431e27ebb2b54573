// Local reads, which may be stale but are never older than a revision that the client has seen.
import { expect, test } from 'vitest';
import { limits, revision } from '../../../../src/base/index.ts';
import type { NativeRequest } from '../../../../src/protocol/native/index.ts';
import { noQuorum } from './support/fake-node.ts';
import { get, NativeConversation, request } from './support/native.ts';

test('serves a local read without a quorum and reports its maximum age', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', 'x');
  conversation.node.failsWith = noQuorum;
  conversation.node.age = 1234.2;
  expect(conversation.ask(get('/a', 0))).toBe('9 value @1 rev=1 "x" age=1235');
  expect(conversation.ask(get('/a', 1))).toBe('9 value @1 rev=1 "x" age=1235');
  const more: [NativeRequest, string][] = [
    [request('stat', { tag: 9, path: '/a', least: 1 }), '9 stat @1 file rev=1 count=1 age=1235'],
    [request('list', { tag: 9, path: '/', least: 1 }), '9 names @1 a age=1235'],
    [request('walk', { tag: 9, glob: '/*', least: 1 }), '9 files @1 /a@1 age=1235'],
    [request('walk', { tag: 9, glob: 'a[', least: 1 }), '9 ERR_BAD_GLOB'],
  ];
  for (const [request, answer] of more) expect(conversation.ask(request)).toBe(answer);
  // Without a leader the age is unknown.
  conversation.node.age = null;
  expect(conversation.ask(get('/a', 0))).toBe('9 value @1 rev=1 "x"');
});

test('reports no age for a linearizable read or a read at a fixed revision', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', 'x');
  conversation.node.age = 5;
  expect(conversation.ask(get('/a'))).toBe('9 value @1 rev=1 "x"');
  expect(conversation.ask(request('get', { tag: 9, path: '/a', rev: 1 }))).toBe(
    '9 value @1 rev=1 "x"',
  );
});

test('waits for the minimum revision and then responds from the latest state', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', '1');
  expect(conversation.ask(get('/a', 3))).toBe('nothing');
  conversation.node.set('/a', '2');
  expect(conversation.takeReplies()).toEqual([]);
  // Apply two revisions at once, so that the latest state is past revision 3.
  const { futures } = conversation.node;
  const [waiting] = futures;
  futures.clear();
  conversation.node.set('/a', '3');
  conversation.node.set('/a', '4');
  waiting?.waiter.onReady(conversation.node.states[3] as never);
  expect(conversation.takeReplies()).toEqual(['9 value @4 rev=4 "4" age=0']);
  expect(conversation.session.client.waitCount).toBe(0);
  expect(conversation.clock.timers).toBe(0);
});

test('times out and cleans up if the revision is never reached', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', '1');
  conversation.ask(get('/a', 3));
  conversation.clock.pass(limits.requestTimeoutMs - 1);
  expect(conversation.takeReplies()).toEqual([]);
  conversation.clock.pass(1);
  expect(conversation.takeReplies()).toEqual(['9 ERR_TIMEOUT']);
  expect(conversation.node.futures.size).toBe(0);
  expect(conversation.session.client.waitCount).toBe(0);
  conversation.ask(get('/a', 2 ** 53 - 1));
  conversation.clock.pass(limits.requestTimeoutMs);
  expect(conversation.detail).toContain(
    `at revision ${2 ** 53 - 1} or later: this node is still at revision 1 after 5000 ms`,
  );
});

test('responds if a snapshot skips over the minimum revision', () => {
  const conversation = new NativeConversation();
  conversation.ask(get('/a', 2));
  const [waiting] = conversation.node.futures;
  conversation.node.futures.clear();
  for (const body of ['1', '2', '3']) conversation.node.set('/a', body);
  conversation.node.forget(3);
  waiting?.waiter.onFailed({ code: 'ERR_COMPACTED' } as never);
  expect(conversation.takeReplies()).toEqual(['9 value @3 rev=3 "3" age=0']);
});

test('ends a waiting read on cancellation, disconnection or divergence', () => {
  const cancelled = new NativeConversation();
  cancelled.ask(get('/a', 2));
  expect(cancelled.ask(request('cancel', { tag: 9 }))).toBe('9 ERR_CANCELLED');
  const closed = new NativeConversation();
  closed.ask(get('/a', 2));
  closed.session.close();
  const diverged = new NativeConversation();
  diverged.ask(get('/a', 2));
  diverged.node.diverge();
  expect(diverged.takeReplies()).toEqual(['9 ERR_CONDEMNED']);
  for (const { node, clock, session } of [cancelled, closed, diverged]) {
    expect(node.futures.size).toBe(0);
    expect(clock.timers).toBe(0);
    expect(session.client.waitCount).toBe(0);
  }
});

test("rejects a waiting read beyond the connection's limit on waits", () => {
  const conversation = new NativeConversation({ limits: { watchersPerConnectionMax: 1 } });
  conversation.ask(get('/a', 2));
  expect(conversation.ask({ ...get('/a', 2), tag: 10 })).toBe('10 ERR_OVERLOADED');
});

test('rejects a read with both a fixed and a minimum revision', () => {
  const conversation = new NativeConversation();
  expect(conversation.ask(request('get', { tag: 9, path: '/a', rev: 1, least: 1 }))).toBe(
    '9 ERR_BAD_ARGUMENT',
  );
  expect(conversation.detail).toBe(
    'Cannot read both at revision 1 and at 1 or later: specify only one',
  );
  expect(conversation.node.state.revision).toBe(revision(0));
});

test('requires read permission for a local read', () => {
  const conversation = new NativeConversation({ rw: 'w', ro: 'r' });
  expect(conversation.ask(get('/a', 0))).toBe('9 ERR_ACCESS_DENIED');
});
