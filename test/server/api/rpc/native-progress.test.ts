// Progress notifications for idle watches in a busy tree, and previous values in events.
import { describe, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { NativeConversation, request } from './support/native.ts';

const { watchProgressCheckMs, watchProgressRevisions, watchProgressChecks } = limits;

const watch = (tag: number, glob: string, from: number, credits = 100) =>
  request('watch', { tag, glob, from, credits });

function busy(conversation: NativeConversation, count: number): void {
  for (let i = 0; i < count; i++) conversation.node.set('/busy', `${i}`);
}

describe('a progress notification', () => {
  test('is sent as soon as a watch has caught up with the history', () => {
    const conversation = new NativeConversation();
    busy(conversation, 7);
    conversation.ask(watch(1, '/quiet', 1));
    expect(conversation.takeReplies()).toEqual(['1 events  progress=7']);
  });

  test('is sent to an idle watch after many revisions, and events continue from there', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 1));
    busy(conversation, watchProgressRevisions - 1);
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([]);
    busy(conversation, 1);
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([`1 events  progress=${watchProgressRevisions}`]);
    conversation.node.set('/quiet', 'x');
    const next = watchProgressRevisions + 1;
    expect(conversation.takeReplies()).toEqual([`1 events set /quiet@${next} progress=${next}`]);
  });

  test('is not sent while the node may still have undelivered events for the watch', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 1));
    const state = { isDelayed: true };
    for (const { watcher } of conversation.node.watches) watcher.onSubscribed(state);
    busy(conversation, watchProgressRevisions);
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([]);
    state.isDelayed = false;
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([`1 events  progress=${watchProgressRevisions}`]);
  });

  test('is eventually sent after a few revisions, but never if nothing changes', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 1));
    busy(conversation, 1);
    conversation.clock.pass(watchProgressCheckMs * watchProgressChecks);
    expect(conversation.takeReplies()).toEqual(['1 events  progress=1']);
    conversation.clock.pass(watchProgressCheckMs * watchProgressChecks * 10);
    expect(conversation.takeReplies()).toEqual([]);
  });

  test('is ordered with the events and consumes no credit', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 1, 1));
    busy(conversation, watchProgressRevisions);
    conversation.clock.pass(watchProgressCheckMs);
    conversation.node.set('/quiet', 'x');
    busy(conversation, watchProgressRevisions);
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([
      '1 events  progress=500',
      '1 events set /quiet@501 progress=501',
      '1 events  progress=1001',
    ]);
  });

  test('never skips past an unsent event', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 1, 1));
    conversation.node.set('/quiet', '1');
    conversation.node.set('/quiet', '2');
    conversation.takeReplies();
    busy(conversation, watchProgressRevisions * 2);
    // The watch is paused at revision 2, because it has no credit.
    conversation.clock.pass(watchProgressCheckMs * watchProgressChecks);
    expect(conversation.takeReplies()).toEqual([]);
    conversation.ask(request('credit', { more: 1 }));
    conversation.clock.runAll();
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([
      '1 events set /quiet@2 progress=2',
      '1 events  progress=1002',
    ]);
  });

  test('waits for space in the send buffer', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 1));
    busy(conversation, watchProgressRevisions);
    conversation.hasCapacity = false;
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual([]);
    conversation.hasCapacity = true;
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.takeReplies()).toEqual(['1 events  progress=500']);
  });

  test('is not sent to a watch that starts at a future revision', () => {
    const conversation = new NativeConversation();
    conversation.ask(watch(1, '/quiet', 5000));
    busy(conversation, watchProgressRevisions);
    conversation.clock.pass(watchProgressCheckMs * watchProgressChecks);
    expect(conversation.takeReplies()).toEqual([]);
  });

  test('uses a timer only while there are watches', () => {
    const conversation = new NativeConversation();
    expect(conversation.clock.timers).toBe(0);
    conversation.ask(watch(1, '/quiet', 1));
    conversation.ask(watch(2, '/quiet', 1));
    expect(conversation.clock.timers).toBe(1);
    conversation.ask(request('cancel'));
    conversation.ask(request('cancel', { tag: 2 }));
    conversation.clock.pass(watchProgressCheckMs);
    expect(conversation.clock.timers).toBe(0);
    conversation.ask(watch(3, '/quiet', 1));
    conversation.session.close();
    expect(conversation.clock.timers).toBe(0);
  });
});

describe('the previous value', () => {
  test('is included in past and live events if requested', () => {
    const conversation = new NativeConversation();
    conversation.node.set('/a', '1');
    conversation.node.set('/a', '2');
    conversation.ask({ ...watch(1, '/a', 1), previous: true });
    conversation.ask(watch(2, '/a', 1));
    expect(conversation.takeReplies()).toEqual([
      '1 events set /a@1,set /a@2 was "1" progress=2',
      '2 events set /a@1,set /a@2 progress=2',
    ]);
    conversation.node.set('/a', '3');
    expect(conversation.takeReplies()).toEqual([
      '1 events set /a@3 was "2" progress=3',
      '2 events set /a@3 progress=3',
    ]);
  });

  test('is omitted from the event that a wait request returns', () => {
    const conversation = new NativeConversation();
    conversation.node.set('/a', '1');
    conversation.node.set('/a', '2');
    expect(conversation.ask(request('wait', { glob: '/a', rev: 2 }))).toBe('1 event set /a@2');
  });

  test('counts towards the byte limit of a batch of events', () => {
    const conversation = new NativeConversation();
    for (let i = 0; i < 4; i++) conversation.node.set('/a', 'x'.repeat(100_000));
    conversation.session.handle({ ...watch(1, '/a', 1), previous: true });
    conversation.clock.runAll();
    const counts = conversation.replies.map((it) => (it.kind === 'events' ? it.events.length : 0));
    expect(counts).toEqual([2, 2]);
  });
});
