import { expect, test } from 'vitest';
import { NativeConversation, request, set } from './support/native.ts';

const watch = (tag: number, glob: string, from: number, credits: number) =>
  request('watch', { tag, glob, from, credits });

test('delivers past and then live events, each once and in order', () => {
  const talk = new NativeConversation();
  talk.node.set('/a', '1');
  talk.node.set('/b', '2');
  talk.node.set('/a', '3');
  expect(talk.ask(watch(1, '/a', 1, 100))).toBe('1 events set /a@1,set /a@3 progress=3');
  talk.news();
  talk.node.set('/b', '4');
  talk.node.set('/a', '5');
  expect(talk.news()).toEqual(['1 events set /a@5 progress=5']);
  expect(talk.node.watches.size).toBe(1);
});

test('delivers no earlier events to a watch that starts at a future revision', () => {
  const talk = new NativeConversation();
  talk.ask(watch(1, '/a', 3, 100));
  for (const body of ['1', '2', '3']) talk.node.set('/a', body);
  expect(talk.news()).toEqual(['1 events set /a@3 progress=3']);
});

test('pauses when credits run out and resumes without gaps or duplicates', () => {
  const talk = new NativeConversation();
  for (let i = 1; i <= 5; i++) talk.node.set('/a', `${i}`);
  talk.ask(watch(1, '/a', 1, 2));
  expect(talk.news()).toEqual(['1 events set /a@1,set /a@2 progress=2']);
  talk.node.set('/a', '6');
  talk.ask(request('credit', { more: 1 }));
  expect(talk.news()).toEqual(['1 events set /a@3 progress=3']);
  talk.ask(request('credit', { more: 100 }));
  expect(talk.news()).toEqual(['1 events set /a@4,set /a@5,set /a@6 progress=6']);
  talk.node.set('/a', '7');
  expect(talk.news()).toEqual(['1 events set /a@7 progress=7']);
});

test('unsubscribes a live watch that has no credit, and resumes it from the history', () => {
  const talk = new NativeConversation();
  talk.ask(watch(1, '/a', 1, 1));
  for (let i = 1; i <= 4; i++) talk.node.set('/a', `${i}`);
  expect(talk.news()).toEqual(['1 events set /a@1 progress=1']);
  expect(talk.node.watches.size).toBe(0);
  talk.ask(request('credit', { more: 10 }));
  expect(talk.news()).toEqual(['1 events set /a@2,set /a@3,set /a@4 progress=4']);
  expect(talk.node.watches.size).toBe(1);
});

test('loses no events for an idle watch without credit when the history is compacted', () => {
  const talk = new NativeConversation();
  talk.ask(watch(1, '/a', 1, 1));
  talk.node.set('/a', '1');
  talk.news();
  for (let i = 0; i < 9; i++) talk.node.set('/b', 'x');
  talk.node.forget(9);
  talk.node.set('/a', '11');
  talk.ask(request('credit', { more: 1 }));
  expect(talk.news()).toEqual(['1 events set /a@11 progress=11']);
});

test('ends a slow watch with ERR_COMPACTED instead of skipping events', () => {
  const talk = new NativeConversation();
  talk.ask(watch(1, '/a', 1, 1));
  for (let i = 1; i <= 6; i++) talk.node.set('/a', `${i}`);
  talk.news();
  talk.node.forget(4);
  talk.ask(request('credit', { more: 10 }));
  expect(talk.news()).toEqual(['1 ERR_COMPACTED oldest=4']);
  talk.node.set('/a', '7');
  talk.ask(request('credit', { more: 10 }));
  expect(talk.news()).toEqual([]);
  expect(talk.session.client.waits).toBe(0);
});

test('rejects a watch from a compacted revision and reports the oldest one', () => {
  const talk = new NativeConversation();
  for (let i = 1; i <= 6; i++) talk.node.set('/a', `${i}`);
  talk.node.forget(4);
  expect(talk.ask(watch(1, '/a', 1, 9))).toBe('1 ERR_COMPACTED oldest=4');
  // Its tag is free again.
  expect(talk.ask(watch(1, '/a', 6, 9))).toBe('1 events set /a@6 progress=6');
});

test('pauses a watch while the send buffer is full and resumes it after a drain', () => {
  const talk = new NativeConversation();
  talk.ask(watch(1, '/a', 1, 100));
  talk.hasRoom = false;
  talk.node.set('/a', '1');
  talk.node.set('/a', '2');
  expect(talk.news()).toEqual([]);
  talk.session.roomAgain();
  expect(talk.news()).toEqual([]);
  talk.hasRoom = true;
  talk.session.roomAgain();
  expect(talk.news()).toEqual(['1 events set /a@1,set /a@2 progress=2']);
});

test('reads a long history in slices and yields between them', () => {
  const talk = new NativeConversation();
  for (let i = 1; i <= 1000; i++) talk.node.set('/a', `${i}`);
  talk.ask(watch(1, '/a', 1, 10_000));
  const first = talk.replies.length;
  expect(first).toBe(1);
  talk.node.set('/a', 'meanwhile');
  expect(talk.clock.runAll()).toBeGreaterThan(1);
  const revisions = talk.replies.flatMap((reply) =>
    reply.kind === 'events' ? reply.events.map((event) => event.revision) : [],
  );
  expect(revisions).toEqual(Array.from({ length: 1001 }, (_, i) => i + 1));
});

test('limits a slice of large events by bytes, so that it fits a message', () => {
  const talk = new NativeConversation();
  for (let i = 1; i <= 6; i++) talk.node.set('/a', 'x'.repeat(100_000));
  talk.ask(watch(1, '/a', 1, 100));
  talk.clock.runAll();
  expect(talk.answers).toEqual([
    '1 events set /a@1,set /a@2,set /a@3 progress=3',
    '1 events set /a@4,set /a@5,set /a@6 progress=6',
  ]);
});

test('responds to a wait with only the first matching event, past or future', () => {
  const talk = new NativeConversation();
  for (const body of ['1', '2', '3']) talk.node.set('/a', body);
  const wait = (tag: number, rev: number) => talk.ask({ kind: 'wait', tag, glob: '/a', rev });
  expect(wait(1, 2)).toBe('1 event set /a@2');
  expect(wait(2, 5)).toBe('nothing');
  talk.news();
  for (const body of ['4', '5', '6']) talk.node.set('/a', body);
  expect(talk.news()).toEqual(['2 event set /a@5']);
  expect([talk.session.client.waits, talk.node.watches.size]).toEqual([0, 0]);
  // As in the legacy protocol, a wait reaches only as far back as a read.
  talk.node.forget(3);
  expect(wait(3, 2)).toContain('ERR_COMPACTED');
});

test('cancels a watch, a wait and a waiting read, and frees their tags', () => {
  const talk = new NativeConversation();
  talk.ask(watch(1, '/a', 1, 9));
  talk.ask(request('wait', { tag: 2, glob: '/a', rev: 1 }));
  talk.ask(request('get', { tag: 3, path: '/a', rev: 9 }));
  for (const tag of [1, 2, 3, 4]) talk.session.handle({ kind: 'cancel', tag });
  expect(talk.news()).toEqual(['1 ERR_CANCELLED', '2 ERR_CANCELLED', '3 ERR_CANCELLED']);
  talk.node.set('/a', 'x');
  expect(talk.news()).toEqual([]);
  expect(talk.node.watches.size + talk.node.futures.size).toBe(0);
  expect(talk.session.client.waits).toBe(0);
  expect(talk.ask(request('wait', { tag: 2, glob: '/a', rev: 1 }))).toBe('2 event set /a@1');
});

test('rejects a tag that another wait uses, without affecting that wait', () => {
  const talk = new NativeConversation();
  talk.ask(request('wait', { glob: '/a', rev: 1 }));
  expect(talk.ask(watch(1, '/b', 1, 9))).toBe('1 ERR_BAD_ARGUMENT');
  talk.news();
  talk.node.set('/a', 'x');
  expect(talk.news()).toEqual(['1 event set /a@1']);
  talk.ask(request('wait', { glob: '/a', rev: 2 }));
  talk.ask(watch(1, '/b', 1, 9));
  talk.news();
  // It can still be cancelled, too.
  expect(talk.ask(request('cancel'))).toBe('1 ERR_CANCELLED');
});

test('ends all watches when the connection closes, including one that is reading history', () => {
  const talk = new NativeConversation();
  for (let i = 1; i <= 300; i++) talk.node.set('/a', `${i}`);
  talk.ask(watch(1, '/a', 1, 1000));
  talk.ask(watch(2, '/b', 1, 1000));
  talk.news();
  talk.session.close();
  talk.clock.runAll();
  talk.node.set('/b', 'x');
  talk.session.roomAgain();
  expect(talk.news()).toEqual([]);
  expect(talk.node.watches.size).toBe(0);
});

test('counts watches and waits against the same limit', () => {
  const talk = new NativeConversation({ limits: { watchersPerConnectionMax: 1 } });
  talk.ask(watch(1, '/a', 1, 1));
  expect(talk.ask(watch(2, '/a', 1, 1))).toBe('2 ERR_OVERLOADED');
  expect(talk.ask(request('wait', { tag: 3, glob: '/a', rev: 1 }))).toBe('3 ERR_OVERLOADED');
  talk.ask(request('cancel'));
  expect(talk.ask(watch(2, '/a', 1, 1))).toBe('nothing');
  expect(talk.ask(set(4, '/a', 'x'))).toBe('2 events set /a@1 progress=1 | 4 revision 1');
});
