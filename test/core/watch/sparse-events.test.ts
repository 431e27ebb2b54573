// The older part of the history, which omits routine events.
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createPrng, limits, unstatedPurpose } from '../../../src/base/index.ts';
import { Glob } from '../../../src/core/paths/glob.ts';
import { newestVersion } from '../../../src/core/tree/index.ts';
import { BusyDirectories } from '../../../src/core/watch/busy-directories.ts';
import { BusyVersions } from '../../../src/core/watch/busy-versions.ts';
import { History, toPastEvent } from '../../../src/core/watch/index.ts';
import { SparseEvents } from '../../../src/core/watch/sparse-events.ts';
import { scale } from '../../support/scale.ts';
import { put, txn } from '../tree/etcd/support.ts';
import { count, del, eventBytesMax, options, Site, set, sumSizes, together } from './site.ts';

// In a history this small, every file and directory would be busy.
beforeEach(() => {
  vi.spyOn(limits, 'historyBusyDivisor', 'get').mockReturnValue(0);
  vi.spyOn(BusyVersions.prototype, 'findPrevious').mockReturnValue(0);
  vi.spyOn(BusyDirectories.prototype, 'addCreation').mockReturnValue(null);
  return () => vi.restoreAllMocks();
});

test('files that expire leave the history of other files alone, also across a restart', () => {
  const site = new Site();
  site.apply(set('/config'));
  for (let i = 0; i < 300; i++) {
    const path = `/seen/${i}`;
    site.apply(together(set(path, 1, { ttlMs: 1000 }), count('/n')), /./);
    site.driver.state = { ...site.driver.state, clusterTime: 1000 * (i + 1) };
    site.apply({ kind: 'expireFiles', wallSeconds: site.seconds, paths: [path] }, /./);
    if (i === 150) site.restart();
  }
  expect([site.driver.state.files.size, site.history.findEvent(1)?.path]).toEqual([2, '/config']);
});

test("an operator's deletion of a file that expires outlasts the keys of programs, also across a restart", () => {
  const site = new Site();
  const label = (action) => ({
    tag: '1:0000000a',
    purpose: { ...unstatedPurpose, client: 'command', action },
  });
  site.apply(set('/key', 1, { ttlMs: 1000 }), /./);
  const revision = site.apply(del('/key'), /^$/, label('rm'));
  for (let i = 0; i < 300; i++) {
    site.apply(set(`/seen/${i}`, 1, { ttlMs: 1000 }), /./, i % 2 ? 7 : label('put --if-absent'));
    if (i === 150) site.restart();
  }
  expect(site.history.sparse.endIndex - site.history.sparse.firstIndex).toBe(1);
  expect(site.history.findEvent(revision).previousFile.lease).toBeGreaterThan(1e15);
});

test('an expiry within the entry of a command is not part of its change', () => {
  const site = new Site();
  site.apply(set('/key', 1, { ttlMs: 1000 }), /./);
  site.driver.state = { ...site.driver.state, clusterTime: 1e6 };
  const label = { tag: '1:0000000a', purpose: { ...unstatedPurpose, client: 'command' } };
  const revision = site.apply(set('/key'), /^$/, label) - 1;
  const { history } = site;
  const event = toPastEvent(history.findEvent(revision), history.sourceAt(revision));
  expect([event.kind, event.source, history.isRoutineAt(revision)]).toEqual([
    'delete',
    undefined,
    true,
  ]);
});

test('the history omits only routine events, says where, and stays within its space', () => {
  const spy = vi.spyOn(limits, 'pageEntriesMax', 'get').mockReturnValue(7);
  onTestFinished(() => spy.mockRestore());
  let sparseCount = 0;
  for (let seed = 0; seed < scale(100, 3); seed++) {
    const prng = createPrng(seed + 1000 * Number(process.env['RANDOM_SEED'] ?? 1));
    const site = new Site();
    const { lease } = site;
    const file = () => `/f${prng.below(4)}`;
    const routine = [
      () => site.count(1),
      () => site.apply(set('/leased', prng.below(200), { lease }), /./),
      () => site.apply(del('/leased'), /./),
      () => site.apply({ kind: 'nop' }),
      () => site.apply(together(set('/leased', 1, { lease }), count('/n')), /./),
    ];
    const notable = [
      () => site.apply(set(file(), prng.below(200))),
      () => site.apply(del(file())),
      () => site.apply(count('/n'), /^$/, '1:0000000a'),
      () =>
        site.apply(
          together(count('/n'), set(file()), set('/leased', 1, { lease }), del('/leased')),
          /leased/,
        ),
      () => {
        site.apply(set('/taken'));
        site.apply(together(count('/n'), set('/taken', 1, { lease })));
        site.apply(del('/taken'), /./);
      },
    ];
    for (let round = 0; round < 25; round++) {
      const notablePercent = [0, 5, 20, 90][prng.below(4)];
      for (let i = prng.below(25); i >= 0; i--)
        (prng.below(100) < notablePercent ? notable : routine)[prng.below(5)]();
      if (prng.below(6) === 0) site.restart();

      const { history, model } = site;
      const all = site.read({ unit: 'oldest' });
      site.verify(all);
      site.verify(site.read({ unit: 'oldest', allowsGaps: false }));
      sparseCount += history.sparse.endIndex - history.sparse.firstIndex;
      const viewless = [...history.listEventsThrough(history.oldestRevision - 1)];
      expect(sumSizes(viewless)).toBeLessThanOrEqual(eventBytesMax);
      // A watch loses at most half of the space, and an undo no more than rounding does.
      const sizeAfter = (revision) =>
        sumSizes(model.map(({ event }) => event).filter((event) => event.revision > revision));
      const first = model[0]?.event.revision ?? 0;
      if (history.startRevision >= first)
        expect(sizeAfter(history.startRevision)).toBeGreaterThan(eventBytesMax / 2 - 1000);
      if (all.after >= first) expect(sizeAfter(all.after)).toBeGreaterThan(eventBytesMax - 1000);

      const seconds = site.seconds - prng.below(100);
      const since = site.read({ unit: 'time', after: 1000 * seconds });
      if (since === 'compacted') continue;
      site.verify(since);
      for (const { event } of model)
        if (event.wallSeconds >= seconds) expect(event.revision).toBeGreaterThan(since.after);
      for (const event of since.events)
        if (event.revision <= since.completeAfter)
          expect(event.wallSeconds).toBeGreaterThanOrEqual(seconds);
    }
  }
  expect(sparseCount).toBeGreaterThan(100);
});

describe('a deletion that counters have pushed out', () => {
  function setUp(version = newestVersion) {
    const site = new Site(version);
    site.apply(set('/a'));
    const deleted = site.apply(del('/a'));
    site.count(60);
    const find = (query = { unit: 'oldest' }) =>
      site.read(query).events?.find(({ revision }) => revision === deleted);
    return { deleted, find, site };
  }

  test('is visible only to a reader that allows gaps', () => {
    const { deleted, find, site } = setUp();
    expect(find()).toMatchObject({ kind: 'delete', previous: { revision: deleted - 1 } });
    expect(find({ unit: 'time', after: 102_000 })).toBeDefined();
    expect(find({ unit: 'oldest', mayRead: () => false })).toBeUndefined();
    expect(site.history.eventAt(deleted)).toBe('compacted');
    for (const query of [
      { unit: 'revision', after: deleted - 1 },
      { unit: 'time', after: 102_000 },
    ])
      expect(site.read({ ...query, allowsGaps: false })).toBe('compacted');
  });

  test('expires with age, also across a restart', () => {
    const [running, restarted] = [setUp(), setUp()];
    for (let i = 0; i <= options.eventRetentionSweeps; i++) running.site.history.sweep();
    restarted.site.restart(undefined, 103);
    for (const { deleted, site } of [running, restarted])
      expect(site.read({ unit: 'revision', after: deleted - 1 })).toBe('compacted');
  });

  test('is not loaded across a gap in the saved history', () => {
    const { find, site } = setUp();
    site.restart(site.save().slice(-1));
    expect(find()).toBeUndefined();
  });

  test('is read with the right boundary while the history moves', () => {
    const { site } = setUp();
    site.apply(set('/b'));
    site.count(20);
    let pauses = 0;
    site.verify(
      site.read({ unit: 'oldest' }, () => site.count(pauses++ < 5 ? 7 : 0)),
      { isExact: false },
    );
  });
});

test('the etcd history is preferred to a history with gaps', () => {
  const site = new Site();
  site.apply({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 2 ** 20 } });
  site.apply({ kind: 'etcd', action: { kind: 'grant', id: 1n, ttlSeconds: 10 } });
  const after = site.driver.state.revision;
  site.apply({ kind: 'etcd', action: txn(put('/a', '1'), put('/b', '1', { lease: 1n })) });
  site.count(60);
  const page = site.read({ glob: new Glob('/etcd/**'), unit: 'revision', after });
  expect([page.events.length, page.completeAfter <= after]).toEqual([2, true]);
  expect(
    site.read({ unit: 'revision', after }).events.filter(({ path }) => path !== '/n'),
  ).toHaveLength(1);
});

test('W3: a sparse event cannot precede the start', () => {
  expect(() => new SparseEvents(5, 0, 0).push({ revision: 5 }, undefined, 1)).toThrow(/W3/);
});

test('no single write moves a long series of events', () => {
  const site = new Site();
  site.history = new History({ ...options, eventBytesMax: 100_000 });
  site.history.resetTo(site.driver.state);
  for (let i = 0; i < 150; i++) site.apply(set('/a'));
  const { sparse } = site.history;
  for (let i = 0; i < 260; i++) {
    const before = sparse.endIndex;
    site.count(1);
    expect(sparse.endIndex - before).toBeLessThan(40);
  }
  expect([sparse.firstIndex, sparse.endIndex]).toEqual([0, 150]);
});
