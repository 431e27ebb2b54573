import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { Glob } from '../../../src/core/paths/glob.ts';
import { internAuthor, noAuthorship } from '../../../src/core/tree/index.ts';
import {
  History,
  listHistoryBlocks,
  SavedHistoryDecoder,
  scanPastChanges,
  toHistoryEnd,
} from '../../../src/core/watch/index.ts';
import { Driver } from '../tree/driver.ts';
import { del, put, txn } from '../tree/etcd/support.ts';

const options = { revisionsMax: 1, bytesMax: 1e9, eventRetentionSweeps: 0, eventBytesMax: 1e9 };

const tagBySeconds = { 100: '1:0000000a', 150: 7, 200: 7, 300: 8 };

/** Writes etcd revisions 2 to 4 at the times 100, 200 and 300, with other writes in between. */
function setUp() {
  const [driver, history] = [new Driver(), new History(options)];
  driver.found();
  history.resetTo(driver.state);
  const apply = (wallSeconds, command) => {
    driver.authorship = wallSeconds
      ? { by: internAuthor('ann', '::1'), wallSeconds }
      : noAuthorship;
    const { events, state } = driver.command(command);
    history.push(state, events, tagBySeconds[wallSeconds]);
  };
  const act = (seconds, action) => apply(seconds, { kind: 'etcd', action });
  act(0, { kind: 'enable', historyBytesMax: 2 ** 20 });
  act(50, { kind: 'grant', id: 1n, ttlSeconds: 10 });
  act(100, txn(put('/a', '1'), put('/b', '1', { lease: 1n }), put('/c', '1')));
  apply(150, { kind: 'nop' });
  act(200, txn(put('/a', '2')));
  apply(0, { kind: 'nop' });
  act(300, txn(del('/', '0')));
  return { act, apply, driver, history };
}

/** Reads all pages, as one line per change. */
function read(history, unit, after = 0, glob = '/etcd/**') {
  const scan = scanPastChanges(history, { glob: new Glob(glob), unit, after });
  let step = scan.next();
  while (!step.done) step = scan.next();
  if (typeof step.value === 'string') return step.value;
  const { events, through } = step.value;
  const lines = events.map(({ by, kind, path, previous: old, revision, source, wallSeconds }) =>
    [
      revision,
      kind,
      path,
      by?.name,
      wallSeconds,
      old?.file.body,
      old?.isLeased,
      old?.created,
      source?.tag,
      source?.firstRevision,
    ].join(' '),
  );
  return through < history.current.revision
    ? [...lines, ...read(history, 'revision', through, glob)]
    : lines;
}

describe('past changes', () => {
  test('are the same from the events and from the etcd history', () => {
    const spy = vi.spyOn(limits, 'pageEntriesMax', 'get').mockReturnValue(2);
    onTestFinished(() => spy.mockRestore());
    const { history } = setUp();
    const starts = [
      ['oldest'],
      ['etcdRevision', 2],
      ['time', 200_999],
      ['time', 201_000],
      ['time', 301_000],
    ];
    const readAll = () => starts.map(([unit, after]) => read(history, unit, after));
    const fromEvents = readAll();
    expect(fromEvents.map(({ length }) => length)).toEqual([7, 4, 4, 3, 0]);
    const first = Number.parseInt(fromEvents[0][0], 10);
    expect(fromEvents[0][2]).toMatch(new RegExp(` 1:0000000a ${first}$`));
    history.sweep();
    expect(read(history, 'etcdRevision', 2, '/**')).toBe('compacted');
    expect(readAll()).toEqual(fromEvents);
    expect(read(history, 'etcdRevision', 5)).toBe('future');
  });

  test('keep the order of etcd revisions that precede the timeline', () => {
    const { driver, history } = setUp();
    history.resetTo(driver.state);
    const { revision } = driver.state;
    expect([2, 3, 4].map((n) => history.etcdTimeline.estimateTreeRevision(n))).toEqual([
      revision - 2,
      revision - 1,
      revision,
    ]);
  });

  test('end at an etcd compaction, and at an entry that also changed other files', () => {
    const { act, apply, history } = setUp();
    act(400, { kind: 'compact', revision: 4 });
    history.sweep();
    expect(read(history, 'etcdRevision', 2)).toBe('compacted');
    expect(read(history, 'etcdRevision', 3)).toHaveLength(3);
    const ifTrue = ['/etcd/a=', '/other'].map((path) => ({
      kind: 'set',
      path,
      body: Uint8Array.of(),
      guard: -1,
    }));
    apply(500, { kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
    history.sweep();
    expect(read(history, 'etcdRevision', 3)).toBe('compacted');
  });

  test('include all of a skipped entry although the local clock is behind', () => {
    const { driver, history } = setUp();
    driver.authorship = { ...driver.authorship, wallSeconds: 400 };
    const { events, state } = driver.command({ kind: 'etcd', action: txn(put('/a'), put('/b')) });
    history.skip(state, events);
    history.sweep(390);
    expect(read(history, 'time', 395_000)).toHaveLength(2);
  });

  test('reach back to any time after the last evicted write', () => {
    const { act, history } = setUp();
    act(900, txn(put('/a', '3')));
    history.sweep();
    expect(read(history, 'time', 301_000, '/**')).toHaveLength(1);
    expect(read(history, 'time', 300_000, '/**')).toBe('compacted');
  });
});

describe('a saved history', () => {
  const save = (history, bytesMax = 1e9) =>
    Array.from(listHistoryBlocks(history, toHistoryEnd(history.current), bytesMax), ({ encode }) =>
      encode(),
    );
  function load(blocks, state, expiredSeconds = 0) {
    const decoder = new SavedHistoryDecoder(state, 1e9, expiredSeconds);
    blocks.every((block) => decoder.push(block));
    const history = new History(options);
    history.resetTo(state, decoder);
    return history;
  }

  test('has the same changes, also for an earlier snapshot, but none before a gap', () => {
    const { act, driver, history } = setUp();
    const [blocks, state, changes] = [save(history), driver.state, read(history, 'oldest')];
    expect(read(load(blocks, state), 'etcdRevision', 1, '/**')).toEqual(changes);
    const withoutEvents = load(blocks, state);
    withoutEvents.sweep();
    expect(read(withoutEvents, 'oldest')).toEqual(changes);
    act(400, txn(put('/a', '3')));
    expect(read(load(save(history), state), 'etcdRevision', 1, '/**')).toEqual(changes);
    expect(read(load(blocks, driver.state), 'oldest')).toEqual([]);
  });

  test('ignores records before the first revision', () => {
    const { driver, history } = setUp();
    const [commits, events] = save(history);
    const repeated = Buffer.concat([events, events.subarray(2)]);
    expect(load([commits, repeated], driver.state).startRevision).toBe(0);
  });

  test('omits the events beyond the size or the age, and remembers their time', () => {
    const { driver, history } = setUp();
    for (const loaded of [
      load(save(history, 900), driver.state),
      load(save(history), driver.state, 250),
    ]) {
      expect(read(loaded, 'time', 201_000, '/**')).toHaveLength(3);
      expect(read(loaded, 'time', 200_000, '/**')).toBe('compacted');
    }
  });
});
