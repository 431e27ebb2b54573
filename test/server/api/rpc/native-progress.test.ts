// Progress notifications for idle watches in a busy tree, and previous values in events.
import { describe, expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { NativeConversation, request } from './support/native.ts';

const { progressMarkMs, progressMarkRevisions, progressMarkLooks } = limits;

const watch = (tag: number, glob: string, from: number, credits = 100) =>
  request('watch', { tag, glob, from, credits });

function busy(talk: NativeConversation, count: number): void {
  for (let i = 0; i < count; i++) talk.node.set('/busy', `${i}`);
}

describe('a progress notification', () => {
  test('is sent as soon as a watch has caught up with the history', () => {
    const talk = new NativeConversation();
    busy(talk, 7);
    talk.ask(watch(1, '/quiet', 1));
    expect(talk.news()).toEqual(['1 events  progress=7']);
  });

  test('is sent to an idle watch after many revisions, and events continue from there', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 1));
    busy(talk, progressMarkRevisions - 1);
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual([]);
    busy(talk, 1);
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual([`1 events  progress=${progressMarkRevisions}`]);
    talk.node.set('/quiet', 'x');
    const next = progressMarkRevisions + 1;
    expect(talk.news()).toEqual([`1 events set /quiet@${next} progress=${next}`]);
  });

  test('is withheld while the node may still owe the watch events', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 1));
    const state = { isDelayed: true };
    for (const { watcher } of talk.node.watches) watcher.subscribed(state);
    busy(talk, progressMarkRevisions);
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual([]);
    state.isDelayed = false;
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual([`1 events  progress=${progressMarkRevisions}`]);
  });

  test('is eventually sent after a few revisions, but never if nothing changes', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 1));
    busy(talk, 1);
    talk.clock.pass(progressMarkMs * progressMarkLooks);
    expect(talk.news()).toEqual(['1 events  progress=1']);
    talk.clock.pass(progressMarkMs * progressMarkLooks * 10);
    expect(talk.news()).toEqual([]);
  });

  test('is ordered with the events and consumes no credit', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 1, 1));
    busy(talk, progressMarkRevisions);
    talk.clock.pass(progressMarkMs);
    talk.node.set('/quiet', 'x');
    busy(talk, progressMarkRevisions);
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual([
      '1 events  progress=500',
      '1 events set /quiet@501 progress=501',
      '1 events  progress=1001',
    ]);
  });

  test('never skips past an unsent event', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 1, 1));
    talk.node.set('/quiet', '1');
    talk.node.set('/quiet', '2');
    talk.news();
    busy(talk, progressMarkRevisions * 2);
    // The watch is paused at revision 2, because it has no credit.
    talk.clock.pass(progressMarkMs * progressMarkLooks);
    expect(talk.news()).toEqual([]);
    talk.ask(request('credit', { more: 1 }));
    talk.clock.runAll();
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual(['1 events set /quiet@2 progress=2', '1 events  progress=1002']);
  });

  test('waits for space in the send buffer', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 1));
    busy(talk, progressMarkRevisions);
    talk.hasRoom = false;
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual([]);
    talk.hasRoom = true;
    talk.clock.pass(progressMarkMs);
    expect(talk.news()).toEqual(['1 events  progress=500']);
  });

  test('is not sent to a watch that starts at a future revision', () => {
    const talk = new NativeConversation();
    talk.ask(watch(1, '/quiet', 5000));
    busy(talk, progressMarkRevisions);
    talk.clock.pass(progressMarkMs * progressMarkLooks);
    expect(talk.news()).toEqual([]);
  });

  test('uses a timer only while there are watches', () => {
    const talk = new NativeConversation();
    expect(talk.clock.timers).toBe(0);
    talk.ask(watch(1, '/quiet', 1));
    talk.ask(watch(2, '/quiet', 1));
    expect(talk.clock.timers).toBe(1);
    talk.ask(request('cancel'));
    talk.ask(request('cancel', { tag: 2 }));
    talk.clock.pass(progressMarkMs);
    expect(talk.clock.timers).toBe(0);
    talk.ask(watch(3, '/quiet', 1));
    talk.session.close();
    expect(talk.clock.timers).toBe(0);
  });
});

describe('the previous value', () => {
  test('is included in past and live events if requested', () => {
    const talk = new NativeConversation();
    talk.node.set('/a', '1');
    talk.node.set('/a', '2');
    talk.ask({ ...watch(1, '/a', 1), previous: true });
    talk.ask(watch(2, '/a', 1));
    expect(talk.news()).toEqual([
      '1 events set /a@1,set /a@2 was "1" progress=2',
      '2 events set /a@1,set /a@2 progress=2',
    ]);
    talk.node.set('/a', '3');
    expect(talk.news()).toEqual([
      '1 events set /a@3 was "2" progress=3',
      '2 events set /a@3 progress=3',
    ]);
  });

  test('is not included in the event of a wait', () => {
    const talk = new NativeConversation();
    talk.node.set('/a', '1');
    talk.node.set('/a', '2');
    expect(talk.ask(request('wait', { glob: '/a', rev: 2 }))).toBe('1 event set /a@2');
  });

  test('counts towards the byte limit of a slice', () => {
    const talk = new NativeConversation();
    for (let i = 0; i < 4; i++) talk.node.set('/a', 'x'.repeat(100_000));
    talk.session.handle({ ...watch(1, '/a', 1), previous: true });
    talk.clock.runAll();
    const counts = talk.replies.map((it) => (it.kind === 'events' ? it.events.length : 0));
    expect(counts).toEqual([2, 2]);
  });
});
