import { expect, test } from 'vitest';
import { NativeConversation, request, set } from './support/native.ts';

const watch = (tag: number, glob: string, from: number, credits: number) =>
  request('watch', { tag, glob, from, credits });

test('delivers past and then live events, each once and in order', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', '1');
  conversation.node.set('/b', '2');
  conversation.node.set('/a', '3');
  expect(conversation.ask(watch(1, '/a', 1, 100))).toBe('1 events set /a@1,set /a@3 progress=3');
  conversation.takeReplies();
  conversation.node.set('/b', '4');
  conversation.node.set('/a', '5');
  expect(conversation.takeReplies()).toEqual(['1 events set /a@5 progress=5']);
  expect(conversation.node.watches.size).toBe(1);
});

test('delivers no earlier events to a watch that starts at a future revision', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 3, 100));
  for (const body of ['1', '2', '3']) conversation.node.set('/a', body);
  expect(conversation.takeReplies()).toEqual(['1 events set /a@3 progress=3']);
});

test('pauses when credits run out and resumes without gaps or duplicates', () => {
  const conversation = new NativeConversation();
  for (let i = 1; i <= 5; i++) conversation.node.set('/a', `${i}`);
  conversation.ask(watch(1, '/a', 1, 2));
  expect(conversation.takeReplies()).toEqual(['1 events set /a@1,set /a@2 progress=2']);
  conversation.node.set('/a', '6');
  conversation.ask(request('credit', { more: 1 }));
  expect(conversation.takeReplies()).toEqual(['1 events set /a@3 progress=3']);
  conversation.ask(request('credit', { more: 100 }));
  expect(conversation.takeReplies()).toEqual(['1 events set /a@4,set /a@5,set /a@6 progress=6']);
  conversation.node.set('/a', '7');
  expect(conversation.takeReplies()).toEqual(['1 events set /a@7 progress=7']);
});

test('unsubscribes a live watch that has no credit, and resumes it from the history', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 1, 1));
  for (let i = 1; i <= 4; i++) conversation.node.set('/a', `${i}`);
  expect(conversation.takeReplies()).toEqual(['1 events set /a@1 progress=1']);
  expect(conversation.node.watches.size).toBe(0);
  conversation.ask(request('credit', { more: 10 }));
  expect(conversation.takeReplies()).toEqual(['1 events set /a@2,set /a@3,set /a@4 progress=4']);
  expect(conversation.node.watches.size).toBe(1);
});

test('loses no events for an idle watch without credit when the history is compacted', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 1, 1));
  conversation.node.set('/a', '1');
  conversation.takeReplies();
  for (let i = 0; i < 9; i++) conversation.node.set('/b', 'x');
  conversation.node.forget(9);
  conversation.node.set('/a', '11');
  conversation.ask(request('credit', { more: 1 }));
  expect(conversation.takeReplies()).toEqual(['1 events set /a@11 progress=11']);
});

test('ends a slow watch with ERR_COMPACTED instead of skipping events', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 1, 1));
  for (let i = 1; i <= 6; i++) conversation.node.set('/a', `${i}`);
  conversation.takeReplies();
  conversation.node.forget(4);
  conversation.ask(request('credit', { more: 10 }));
  expect(conversation.takeReplies()).toEqual(['1 ERR_COMPACTED oldest=4']);
  conversation.node.set('/a', '7');
  conversation.ask(request('credit', { more: 10 }));
  expect(conversation.takeReplies()).toEqual([]);
  expect(conversation.session.client.waitCount).toBe(0);
});

test('rejects a watch from a compacted revision and reports the oldest one', () => {
  const conversation = new NativeConversation();
  for (let i = 1; i <= 6; i++) conversation.node.set('/a', `${i}`);
  conversation.node.forget(4);
  expect(conversation.ask(watch(1, '/a', 1, 9))).toBe('1 ERR_COMPACTED oldest=4');
  // Its tag is free again.
  expect(conversation.ask(watch(1, '/a', 6, 9))).toBe('1 events set /a@6 progress=6');
});

test('pauses a watch while the send buffer is full and resumes it after a drain', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 1, 100));
  conversation.hasCapacity = false;
  conversation.node.set('/a', '1');
  conversation.node.set('/a', '2');
  expect(conversation.takeReplies()).toEqual([]);
  conversation.session.onDrained();
  expect(conversation.takeReplies()).toEqual([]);
  conversation.hasCapacity = true;
  conversation.session.onDrained();
  expect(conversation.takeReplies()).toEqual(['1 events set /a@1,set /a@2 progress=2']);
});

test('reads a long history in slices and yields between them', () => {
  const conversation = new NativeConversation();
  for (let i = 1; i <= 1000; i++) conversation.node.set('/a', `${i}`);
  conversation.ask(watch(1, '/a', 1, 10_000));
  const first = conversation.replies.length;
  expect(first).toBe(1);
  conversation.node.set('/a', 'meanwhile');
  expect(conversation.clock.runAll()).toBeGreaterThan(1);
  const revisions = conversation.replies.flatMap((reply) =>
    reply.kind === 'events' ? reply.events.map((event) => event.revision) : [],
  );
  expect(revisions).toEqual(Array.from({ length: 1001 }, (_, i) => i + 1));
});

test('limits a batch of large events by bytes, so that it fits in one message', () => {
  const conversation = new NativeConversation();
  for (let i = 1; i <= 6; i++) conversation.node.set('/a', 'x'.repeat(100_000));
  conversation.ask(watch(1, '/a', 1, 100));
  conversation.clock.runAll();
  expect(conversation.answers).toEqual([
    '1 events set /a@1,set /a@2,set /a@3 progress=3',
    '1 events set /a@4,set /a@5,set /a@6 progress=6',
  ]);
});

test('responds to a wait with only the first matching event, past or future', () => {
  const conversation = new NativeConversation();
  for (const body of ['1', '2', '3']) conversation.node.set('/a', body);
  const wait = (tag: number, rev: number) =>
    conversation.ask({ kind: 'wait', tag, glob: '/a', rev });
  expect(wait(1, 2)).toBe('1 event set /a@2');
  expect(wait(2, 5)).toBe('nothing');
  conversation.takeReplies();
  for (const body of ['4', '5', '6']) conversation.node.set('/a', body);
  expect(conversation.takeReplies()).toEqual(['2 event set /a@5']);
  expect([conversation.session.client.waitCount, conversation.node.watches.size]).toEqual([0, 0]);
  // As in the legacy protocol, a wait cannot start before the oldest readable revision.
  conversation.node.forget(3);
  expect(wait(3, 2)).toContain('ERR_COMPACTED');
});

test('cancels a watch, a wait and a waiting read, and frees their tags', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 1, 9));
  conversation.ask(request('wait', { tag: 2, glob: '/a', rev: 1 }));
  conversation.ask(request('get', { tag: 3, path: '/a', rev: 9 }));
  for (const tag of [1, 2, 3, 4]) conversation.session.handle({ kind: 'cancel', tag });
  expect(conversation.takeReplies()).toEqual([
    '1 ERR_CANCELLED',
    '2 ERR_CANCELLED',
    '3 ERR_CANCELLED',
  ]);
  conversation.node.set('/a', 'x');
  expect(conversation.takeReplies()).toEqual([]);
  expect(conversation.node.watches.size + conversation.node.futures.size).toBe(0);
  expect(conversation.session.client.waitCount).toBe(0);
  expect(conversation.ask(request('wait', { tag: 2, glob: '/a', rev: 1 }))).toBe(
    '2 event set /a@1',
  );
});

test('a quiet cancel ends a watch, a wait and a waiting read without a response', () => {
  const conversation = new NativeConversation();
  conversation.ask(watch(1, '/a', 1, 9));
  conversation.ask(request('wait', { tag: 2, glob: '/a', rev: 1 }));
  conversation.ask(request('get', { tag: 3, path: '/a', rev: 1 }));
  for (const tag of [1, 2, 3]) conversation.session.handle({ kind: 'cancel', tag, isQuiet: true });
  conversation.node.set('/a', 'x');
  expect(conversation.takeReplies()).toEqual([]);
  expect(conversation.node.watches.size + conversation.node.futures.size).toBe(0);
  expect(conversation.session.client.waitCount).toBe(0);
});

test('rejects a tag that another wait uses, without affecting that wait', () => {
  const conversation = new NativeConversation();
  conversation.ask(request('wait', { glob: '/a', rev: 1 }));
  expect(conversation.ask(watch(1, '/b', 1, 9))).toBe('1 ERR_BAD_ARGUMENT');
  conversation.takeReplies();
  conversation.node.set('/a', 'x');
  expect(conversation.takeReplies()).toEqual(['1 event set /a@1']);
  conversation.ask(request('wait', { glob: '/a', rev: 2 }));
  conversation.ask(watch(1, '/b', 1, 9));
  conversation.takeReplies();
  // It can still be cancelled, too.
  expect(conversation.ask(request('cancel'))).toBe('1 ERR_CANCELLED');
});

test('ends all watches when the connection closes, including one that is reading history', () => {
  const conversation = new NativeConversation();
  for (let i = 1; i <= 300; i++) conversation.node.set('/a', `${i}`);
  conversation.ask(watch(1, '/a', 1, 1000));
  conversation.ask(watch(2, '/b', 1, 1000));
  conversation.takeReplies();
  conversation.session.close();
  conversation.clock.runAll();
  conversation.node.set('/b', 'x');
  conversation.session.onDrained();
  expect(conversation.takeReplies()).toEqual([]);
  expect(conversation.node.watches.size).toBe(0);
});

test('counts watches and waits against the same limit', () => {
  const conversation = new NativeConversation({ limits: { watchersPerConnectionMax: 1 } });
  conversation.ask(watch(1, '/a', 1, 1));
  expect(conversation.ask(watch(2, '/a', 1, 1))).toBe('2 ERR_OVERLOADED');
  expect(conversation.ask(request('wait', { tag: 3, glob: '/a', rev: 1 }))).toBe(
    '3 ERR_OVERLOADED',
  );
  conversation.ask(request('cancel'));
  expect(conversation.ask(watch(2, '/a', 1, 1))).toBe('nothing');
  expect(conversation.ask(set(4, '/a', 'x'))).toBe('2 events set /a@1 progress=1 | 4 revision 1');
});
