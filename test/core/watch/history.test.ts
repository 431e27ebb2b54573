import { describe, expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import { must } from '../../../src/base/index.ts';
import { parsePath } from '../../../src/core/paths/index.ts';
import { createSnapshotDecoder, type Event, encodeSnapshot } from '../../../src/core/tree/index.ts';
import { History, type HistoryOptions } from '../../../src/core/watch/index.ts';
import { bulkDeletesMin } from '../../../src/core/watch/past-events.ts';
import { plainEvent } from '../../support/plain.ts';
import { Driver } from '../tree/driver.ts';
import { del, EtcdDriver, txn } from '../tree/etcd/support.ts';

const generousOptions: HistoryOptions = {
  revisionsMax: 1000,
  bytesMax: 1e9,
  eventRetentionSweeps: 0,
  eventBytesMax: 1e9,
};

function setUp(options = generousOptions) {
  const [driver, history] = [new Driver(), new History(options)];
  history.resetTo(driver.state);
  const push = ({ state, events }: { state: Driver['state']; events: readonly Event[] }) =>
    history.push(state, events);
  const write = (count: number, body = 'x'): void => {
    for (let i = 0; i < count; i++) push(driver.set(`/n/${i % 10}`, body));
  };
  return { driver, history, push, write };
}

const toRevisions = (events: Iterable<Event> | 'compacted') =>
  events === 'compacted' ? events : [...events].map(({ revision }) => revision as number);

describe('history', () => {
  test('returns the view and event of every revision since it started', () => {
    const { history, write } = setUp();
    write(30);
    for (let revision = 1; revision <= 30; revision++) {
      const [view, event] = [history.viewAt(revision), history.eventAt(revision)];
      expect(view).toMatchObject({ revision });
      expect(event).toMatchObject({ kind: 'set', revision });
    }
    expect(history.viewAt(31)).toBe('future');
    expect(history.eventAt(31)).toBe('future');
    expect(toRevisions(history.eventsFrom(28))).toEqual([28, 29, 30]);
    expect(toRevisions(history.eventsFrom(31))).toEqual([]);
  });

  test('treats a revision below 1 as 1', () => {
    const { history, write } = setUp();
    expect(history.viewAt(0)).toBe('future');
    write(2);
    for (const revision of [1, 0, -1, -5]) {
      expect(history.viewAt(revision)).toMatchObject({ revision: 1 });
      expect(toRevisions(history.eventsFrom(revision))).toEqual([1, 2]);
    }
  });

  test('returns the final state for any revision within a multi-event change', () => {
    const { driver, history, push } = setUp();
    push(driver.members({ voters: 'A' }));
    push(driver.found({ '/a': '', '/b': '', '/c': '' }));
    for (const revision of [1, 2, 3]) expect(history.viewAt(revision)).toBe(driver.state);
    expect(toRevisions(history.eventsFrom(2))).toEqual([2, 3]);
  });

  test('returns the latest state after an entry that does not advance the revision', () => {
    const { driver, history, push, write } = setUp();
    write(1);
    push(driver.take({ kind: 'nothing' }, 77));
    expect(history.viewAt(1)).toMatchObject({ clusterTime: 77 });
    expect(history.current).toBe(driver.state);
  });

  test('rejects a gap', () => {
    const { driver, history } = setUp();
    driver.set('/lost');
    const { state, events } = driver.set('/a');
    expect(() => history.push(state, events)).toThrow('T1: the history must have no gaps');
    expect(() => history.push(state, [])).toThrow('T1');
  });

  test('evicts revisions beyond revisionsMax, but only in a sweep', () => {
    const { history, write } = setUp({ ...generousOptions, revisionsMax: 20 });
    write(60);
    expect(history.oldestRevision).toBe(0);
    history.sweep();
    // Everything up to current - revisionsMax is evicted.
    expect(history.oldestRevision).toBe(41);
    expect(history.viewAt(40)).toBe('compacted');
    expect(history.eventsFrom(40)).toBe('compacted');
    expect(history.viewAt(41)).toMatchObject({ revision: 41 });
    write(1);
    expect(history.viewAt(41)).toMatchObject({ revision: 41 });
    history.sweep();
    expect(history.viewAt(41)).toBe('compacted');
  });

  test('keeps only the latest view when past views are evicted, and continues from it', () => {
    const { history, write } = setUp({ ...generousOptions, revisionsMax: 20 });
    write(10);
    history.evictPastViews();
    expect(history.oldestRevision).toBe(10);
    expect(history.viewAt(9)).toBe('compacted');
    expect(history.eventAt(10)).toMatchObject({ revision: 10 });
    write(15);
    history.sweep();
    expect(history.oldestRevision).toBe(10);
    expect(history.viewAt(10)).toMatchObject({ revision: 10 });
  });

  test('stays consistent over thousands of revisions and sweeps @slow', () => {
    const { history, write } = setUp({ ...generousOptions, revisionsMax: 50 });
    for (let i = 0; i < 150; i++) {
      write(40);
      history.sweep();
      const newest = history.current.revision;
      expect(history.oldestRevision).toBe(Math.max(0, newest - 49));
      expect(history.viewAt(newest)).toBe(history.current);
      expect(history.eventAt(newest - 39)).toMatchObject({ revision: newest - 39 });
      const older = history.eventAt(newest - 50);
      if (i > 0) expect(older).toBe('compacted');
      else expect(older).toMatchObject({ revision: 1 });
    }
  });

  test('retains every view that was current within the last viewSweeps sweeps', () => {
    const { history, write } = setUp({
      ...generousOptions,
      viewRetentionSweeps: 3,
      eventRetentionSweeps: 5,
    });
    const seen: number[][] = [];
    for (let i = 0; i < 8; i++) {
      write(10);
      history.sweep();
      seen.push([history.oldestRevision, history.oldestEventRevision]);
    }
    // Revision 10 was the latest three sweeps ago.
    expect(seen.slice(0, 5)).toEqual([
      [0, 0],
      [0, 0],
      [0, 0],
      [10, 0],
      [20, 0],
    ]);
    expect(seen.at(-1)).toEqual([50, 0]);
  });

  test('remembers when a file was deleted for as long as it retains the event', () => {
    const { driver, history, push, write } = setUp({ ...generousOptions, revisionsMax: 5 });
    write(1);
    push(driver.delete('/n/0'));
    const goneAt = () => history.lastDeleteRevision(must(parsePath('/n/0'), 'a path'));
    expect(goneAt()).toBe(2);
    write(10);
    history.sweep();
    expect(history.oldestEventRevision).toBeGreaterThan(2);
    expect(goneAt()).toBe(0);
  });

  test('gives an upper bound for the deletion of files that were deleted together', () => {
    const { driver, history, push, write } = setUp({ ...generousOptions, revisionsMax: 5 });
    driver.state = { ...driver.state, behaviourVersion: 4 };
    for (let i = 0; i < bulkDeletesMin; i++) push(driver.set(`/d/${i}`));
    const step = { from: null, upTo: null, limit: 1024, isCheck: false };
    push(driver.command({ kind: 'deleteTree', path: '/d' as never, ...step }));
    const end = driver.state.revision;
    push(driver.delete('/d/7'));
    const goneAt = () =>
      ['/d/0', '/d/7', '/d/99', '/e'].map((at) => history.lastDeleteRevision(at as never));
    expect(goneAt()).toEqual([end, end + 1, end, 0]);
    write(10);
    history.sweep();
    expect(goneAt()).toEqual([0, 0, 0, 0]);
  });

  test('applies a long retention time to within 0.1 % @slow', () => {
    const { history, write } = setUp({
      ...generousOptions,
      revisionsMax: 1e6,
      viewRetentionSweeps: 3000,
    });
    for (let i = 0; i < 6000; i++) {
      write(1);
      history.sweep();
    }
    expect(history.oldestRevision).toBeGreaterThan(6000 - 3004);
    expect(history.oldestRevision).toBeLessThanOrEqual(6000 - 3000);
  });

  test('retains events after their views are evicted, up to eventBytesMax', () => {
    const options = {
      ...generousOptions,
      revisionsMax: 20,
      eventRetentionSweeps: 3,
      eventBytesMax: 50_000,
    };
    const { history, write } = setUp(options);
    write(60);
    history.sweep();
    expect([history.oldestRevision, history.oldestEventRevision]).toEqual([41, 0]);
    expect(history.viewAt(7)).toBe('compacted');
    expect(history.eventAt(7)).toMatchObject({ revision: 7 });
    history.evictPastViews();
    expect([history.oldestRevision, history.oldestEventRevision]).toEqual([60, 0]);
    for (let i = 0; i < 4; i++) history.sweep();
    expect([history.oldestRevision, history.oldestEventRevision]).toEqual([60, 60]);
    write(200, 'x'.repeat(1000));
    history.evictPastViews();
    // Each event counts its own 1,000 bytes and those of the replaced file.
    expect(260 - history.oldestEventRevision).toBeGreaterThan(20);
    expect(260 - history.oldestEventRevision).toBeLessThan(25);
    write(1);
    expect(toRevisions(history.eventsFrom(history.oldestEventRevision))).toHaveLength(
      262 - history.oldestEventRevision,
    );
  });

  test('evicts the oldest views immediately above bytesMax, but never the latest', () => {
    const { history, write } = setUp({ ...generousOptions, bytesMax: 100_000 });
    // The replaced body also counts, because only the history may still reference it.
    write(100, 'x'.repeat(4000));
    expect(history.current.revision - history.oldestRevision).toBeLessThan(13);
    expect(history.current.revision - history.oldestRevision).toBeGreaterThan(7);
    write(1, 'x'.repeat(200_000));
    expect(history.oldestRevision).toBe(101);
    expect(history.eventAt(101)).toMatchObject({ revision: 101 });
    // The next write to that file retains the large body as its previous value.
    write(5);
    expect(history.oldestRevision).toBe(103);
    write(200);
    expect(history.current.revision - history.oldestRevision).toBeGreaterThan(40);
  });
});

test('history starts with the last event of a loaded snapshot', () => {
  const endings: ((driver: Driver) => unknown)[] = [
    (driver) => driver.set('/a', 'new'),
    (driver) => driver.delete('/a'),
    (driver) => driver.delete('/missing'),
    (driver) => driver.command({ kind: 'nop' }),
    (driver) => driver.set('/a', 'refused', 0),
  ];
  for (const end of endings) {
    const driver = new Driver();
    driver.found({ '/a': 'older' });
    driver.set('/a', 'old');
    end(driver);
    const decoder = createSnapshotDecoder();
    for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
    const state = decoder.finish();
    checkTree(state);
    const history = new History(generousOptions);
    history.resetTo(state);
    expect(history.oldestRevision).toBe(3);
    const [known, last] = [history.eventAt(3) as Event, must(driver.state.lastEvent, 'an event')];
    expect(plainEvent(known)).toEqual(plainEvent(last));
    expect(history.viewAt(3)).toBe(state);
    expect(history.viewAt(2)).toBe('compacted');
    expect(history.eventsFrom(2)).toBe('compacted');
  }
});

test('the size limit includes the nodes of the etcd index that past views retain', () => {
  const driver = new EtcdDriver({ checked: false });
  driver.fill('/k', 1000);
  const history = new History({ ...generousOptions, bytesMax: 50_000, eventBytesMax: 0 });
  history.resetTo(driver.state);
  for (let i = 0; i < 300; i++) {
    const action = txn(del(`/k${String(i).padStart(6, '0')}`));
    const { state, events } = driver.command({ kind: 'etcd', action });
    history.push(state, events);
  }
  // Each view takes about 1,200 bytes.
  const viewCount = driver.state.revision - history.oldestRevision;
  expect(viewCount).toBeGreaterThan(35);
  expect(viewCount).toBeLessThan(50);
  history.evictPastViews();
  expect(history.bytes).toBeLessThan(1000);
});
