// @slow
// Watches read history in slices, interleaved with apply, no matter how many catch up at once.

import { expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { NativeConversation, request } from './support/native.ts';

const { catchUpEvents, catchUpRevisions, scanSlices: catchUpSlices } = limits;

const watch = (tag: number, glob: string, credits = 1_000_000) =>
  request('watch', { tag, glob, credits });

/** Returns the revisions that each watch received, by tag. */
function receivedRevisions(conversation: NativeConversation): Map<number, number[]> {
  const all = new Map<number, number[]>();
  for (const reply of conversation.replies) {
    if (reply.kind !== 'events') continue;
    const revisions = reply.events.map((event) => event.revision as number);
    all.set(reply.tag, [...(all.get(reply.tag) ?? []), ...revisions]);
  }
  return all;
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

test('scans a long history in slices even if nothing matches', () => {
  const conversation = new NativeConversation();
  const iterations = 3;
  for (let i = 0; i < catchUpRevisions * catchUpSlices * iterations; i++)
    conversation.node.set('/busy', 'x');
  conversation.ask(watch(1, '/quiet'));
  expect(conversation.node.watches.size).toBe(0);
  expect(conversation.node.looks).toEqual([catchUpRevisions]);
  conversation.node.set('/quiet', 'meanwhile');
  expect(conversation.clock.runAll()).toBeGreaterThanOrEqual(iterations);
  expect(Math.max(...conversation.node.looks)).toBe(catchUpRevisions);
  expect(receivedRevisions(conversation).get(1)).toEqual([conversation.node.state.revision]);
  expect(conversation.node.watches.size).toBe(1);
});

test('limits the work per event loop iteration when a hundred watches catch up, and delivers all events', () => {
  const conversation = new NativeConversation();
  const events = catchUpEvents * 2;
  for (let i = 0; i < events; i++) conversation.node.set('/a', 'x');
  const eventsPerIteration = catchUpSlices * catchUpEvents;
  let before = 0;
  const turn = (act: () => void) => {
    act();
    const now = [...receivedRevisions(conversation).values()].reduce(
      (sum, { length }) => sum + length,
      0,
    );
    expect(now - before).toBeLessThanOrEqual(eventsPerIteration);
    before = now;
  };
  turn(() => {
    for (const tag of upTo(100)) conversation.session.handle(watch(tag, '/a'));
  });
  for (let iterations = 0; before < events * 100; iterations++) {
    expect(iterations).toBeLessThan(200);
    turn(() => conversation.clock.turn());
  }
  for (const tag of upTo(100))
    expect(receivedRevisions(conversation).get(tag)).toEqual(upTo(events));
});

test('does not resume all paused watches in the event loop iteration in which the send buffer drains', () => {
  const conversation = new NativeConversation();
  for (const tag of upTo(50)) conversation.ask(watch(tag, '/a'));
  conversation.clock.runAll();
  conversation.hasCapacity = false;
  for (let i = 0; i < catchUpEvents; i++) conversation.node.set('/a', 'x');
  // The paused watches have unsubscribed, so they add no cost to apply.
  expect(conversation.node.watches.size).toBe(0);
  conversation.hasCapacity = true;
  conversation.session.onDrained();
  expect(receivedRevisions(conversation).size).toBeLessThanOrEqual(catchUpSlices);
  conversation.clock.turn();
  expect(receivedRevisions(conversation).size).toBeLessThanOrEqual(catchUpSlices * 2);
  conversation.clock.runAll();
  for (const tag of upTo(50))
    expect(receivedRevisions(conversation).get(tag)).toEqual(upTo(catchUpEvents));
  expect(conversation.node.watches.size).toBe(50);
});

test('reads no more history for a watch that is cancelled while it waits for its time slice', () => {
  const conversation = new NativeConversation();
  for (let i = 0; i < 10; i++) conversation.node.set('/a', 'x');
  for (const tag of upTo(catchUpSlices + 2)) conversation.session.handle(watch(tag, '/a'));
  const looks = conversation.node.looks.length;
  conversation.ask(request('cancel', { tag: catchUpSlices + 1 }));
  conversation.session.close();
  conversation.clock.runAll();
  expect(conversation.node.looks.length).toBe(looks);
  expect(conversation.node.watches.size).toBe(0);
});

test('schedules sessions fairly, so that a client with many watches does not starve another', () => {
  const conversation = new NativeConversation();
  for (let i = 0; i < catchUpEvents * 4; i++) conversation.node.set('/a', 'x');
  const other: number[] = [];
  const opened = conversation.server.openNativeSession(
    { version: nativeProtocol.newest, clusterName: 'test', secret: '', client: 'other' },
    {
      sendReply: (reply) => {
        if (reply.kind === 'events') other.push(...reply.events.map((event) => event.revision));
      },
      hasCapacity: () => true,
    },
    () => {},
  );
  for (const tag of upTo(40)) conversation.session.handle(watch(tag, '/a'));
  opened.session?.handle(watch(1, '/a'));
  // The other client's first time slice runs before any watch gets a second one.
  let iterations = 0;
  for (; other.length === 0; iterations++) conversation.clock.turn();
  expect(iterations).toBeLessThanOrEqual(40 / catchUpSlices + 1);
  conversation.clock.runAll();
  expect(other).toEqual(upTo(catchUpEvents * 4));
});
