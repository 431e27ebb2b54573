// @slow
// The history drops the versions of busy files before the only versions of others, and says so.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { createPrng, limits } from '../../../src/base/index.ts';
import { Glob } from '../../../src/core/paths/glob.ts';
import { toDirectoryGap } from '../../../src/core/paths/index.ts';
import { newestVersion } from '../../../src/core/tree/index.ts';
import { scale } from '../../support/scale.ts';
import { put, txn } from '../tree/etcd/support.ts';
import { del, eventBytesMax, Site, set, sumSizes, together } from './site.ts';

afterEach(() => vi.restoreAllMocks());

const changeId = (n) => `1:${n.toString(16).padStart(8, '0')}`;
const oldest = { unit: 'oldest', allowsBusyGaps: true };

/** Verifies that a page reports every write that it lacks, and lacks no part of an entry. */
function verifyGaps({ isMoving = false, model }, { after, busyGaps = [], events, markers = [] }) {
  const found = new Set(events.map(({ revision }) => revision));
  const expected = model.filter((it) => it.event.revision > after && !it.isRoutine);
  const missing = expected.filter(({ event }) => !found.has(event.revision));
  // A reader never undoes a change that began before its start.
  const began = new Set(model.filter((it) => it.event.revision <= after).map(({ tag }) => tag));
  // A marker can take the place of a write that the reader already has.
  const witnesses = isMoving ? [...markers, ...events] : markers;
  const isReported = ({ event: { path, revision }, tag }) =>
    busyGaps.some(
      (gap) =>
        [path, toDirectoryGap(path)].includes(gap.path) &&
        gap.first <= revision &&
        revision <= gap.last,
    ) &&
    (typeof tag !== 'string' ||
      began.has(tag) ||
      witnesses.some((it) => it.path === path && it.source.tag === tag));
  expect(missing.filter((write) => !isReported(write))).toEqual([]);
  // An entry may be dropped while it is read.
  const lostEntries = new Set(isMoving ? [] : missing.map(({ entry }) => entry));
  expect(
    expected.filter((it) => found.has(it.event.revision) && lostEntries.has(it.entry)),
  ).toEqual([]);
  expect(missing.filter(({ event }) => event.path.startsWith('/quiet'))).toEqual([]);
  return missing.length;
}

test('a page has each write or reports its gap, within the space, also across restarts', () => {
  vi.spyOn(limits, 'pageEntriesMax', 'get').mockReturnValue(7);
  vi.spyOn(limits, 'historyBusyDivisor', 'get').mockReturnValue(12);
  let missingCount = 0;
  for (let seed = 0; seed < scale(40, 4); seed++) {
    const prng = createPrng(seed + 1000 * Number(process.env['RANDOM_SEED'] ?? 1));
    const site = new Site(seed % 4 === 3 ? 7 : newestVersion);
    const busy = (n = prng.below(3 + (seed % 2))) => `/busy/${n}`;
    const quiet = () => `/quiet/${site.model.length}`;
    let tag = 7;
    const apply = (command) => site.apply(command, /^$/, tag);
    const steps = [
      () => apply(set(busy(), prng.below(400))),
      () => apply(set(busy())),
      () => apply(del(busy())),
      () => apply(together(set(busy(0)), set(busy(1)))),
      () => site.count(1),
      () => apply(set(quiet())),
      () => apply(together(set(busy()), set(quiet()))),
    ];
    for (let round = 0; round < 20; round++) {
      for (let i = prng.below(30); i >= 0; i--) {
        if (prng.below(8) === 0) tag = prng.below(2) ? 7 : changeId(site.model.length);
        steps[prng.below(prng.below(4) === 0 ? 7 : 5)]();
      }
      if (prng.below(5) === 0) site.restart();

      const { history } = site;
      const all = site.read(oldest);
      missingCount += verifyGaps(site, all);
      const viewless = [...history.listEventsThrough(history.oldestRevision - 1)];
      expect(sumSizes(viewless)).toBeLessThanOrEqual(eventBytesMax);
      // A reader that does not know these gaps gets none.
      site.verify(site.read({ unit: 'oldest' }));
      const after = all.after + prng.below(20);
      const strict = site.read({ unit: 'revision', after });
      if (typeof strict !== 'string') site.verify(strict);
      expect(site.read({ unit: 'oldest', glob: new Glob('/quiet/*') }).after).toBe(all.after);

      const query = { ...oldest, unit: 'revision', after };
      const moving = site.read(query, () => prng.below(6) === 0 && steps[1]());
      if (typeof moving === 'string') continue;
      const model = site.model.filter(({ event }) => event.revision <= moving.through);
      verifyGaps({ isMoving: true, model }, moving);
    }
  }
  expect(missingCount).toBeGreaterThan(100);
});

describe('a deletion outlasts', () => {
  const etcd = (action) => ({ kind: 'etcd', action });
  const loads = {
    'a large file': [40, () => set('/busy', 30_000)],
    'a small file': [1200, () => set('/busy')],
    'forty files': [600, (i) => set(`/busy/${i % 40}`, 3000)],
    'a file that is created and deleted': [1800, (i) => (i % 3 ? del('/busy') : set('/busy'))],
    'a transaction': [200, () => together(set('/busy/a', 1000), set('/busy/b', 1000))],
    'an etcd key': [200, () => etcd(txn(put('/busy', 'x'.repeat(3000))))],
    'refused writes': [1200, () => set('/busy', 1, { guard: 1 })],
  };

  function run(site, [count, toCommand]) {
    site.apply(etcd({ kind: 'enable', historyBytesMax: 2 ** 20 }));
    site.apply(set('/busy-not', 1));
    const revision = site.apply(del('/busy-not'));
    for (let i = 0; i < count; i++) site.apply(toCommand(i));
    const query = { unit: 'revision', after: revision - 1, glob: new Glob('/busy-not') };
    return () => site.read(query).events?.length === 1;
  }
  const createSite = (version) =>
    new Site(version, { eventBytesMax: 256_000, bytesMax: 1_000_000 });

  test.each(Object.keys(loads))('%s, also after the load and a restart', (name) => {
    const site = createSite();
    site.options.revisionsMax = 100;
    const isRetained = run(site, loads[name]);
    site.history.sweep();
    const results = [isRetained()];
    site.history.evictPastViews();
    results.push(isRetained());
    site.restart();
    expect([...results, isRetained()]).toEqual([true, true, true]);
    const { history } = site;
    expect(history.startRevision).toBeGreaterThan(5);
    expect(history.eventAt(history.current.revision - 1)).toHaveProperty('path');
  });
});

test.each([
  { files: 64, bodyBytes: 20, writesPerSecond: 64 },
  { files: 200, bodyBytes: 20, writesPerSecond: 200 },
  { files: 1100, bodyBytes: 1, writesPerSecond: 5 },
  { files: 100, bodyBytes: 1500, writesPerSecond: 100 },
])('a rare change outlasts $files busy files of $bodyBytes bytes', (fleet) => {
  const bytesMax = 4 * 2 ** 20;
  const site = new Site(newestVersion, { eventBytesMax: bytesMax });
  const rare = [];
  const writeCount = Math.floor((3 * bytesMax) / (256 + 2 * fleet.bodyBytes));
  for (let i = 0; i < writeCount; i++) {
    if (i % Math.floor(writeCount / 6) === 0) rare.push(site.apply(set('/config')));
    if (i === Math.floor(writeCount / 2)) site.restart();
    site.seconds = 100 + Math.floor(i / fleet.writesPerSecond);
    site.apply(set(`/fleet/${i % fleet.files}`, fleet.bodyBytes));
  }
  const { events } = site.read({ unit: 'oldest', glob: new Glob('/config') });
  expect(events.map(({ revision }) => revision)).toEqual(rare);
  expect(site.history.bytes).toBeLessThan(bytesMax + 20_000);
  site.restart();
  expect(site.read({ unit: 'oldest', glob: new Glob('/config') }).events).toHaveLength(rare.length);
});

describe.each(['in turn', 'one after another'])('files that are rewritten %s', (order) => {
  const bytesMax = 2 ** 21;
  const loads = {
    alone: (path, size) => set(path, size),
    'with a refused write': (path, size) => together(set(path, size), del('/absent')),
  };

  test.each([
    { files: 32, size: 8000, rounds: 14, load: 'alone' },
    { files: 80, size: 2000, rounds: 14, load: 'alone' },
    { files: 80, size: 2000, rounds: 14, load: 'with a refused write' },
    { files: 200, size: 2000, rounds: 40, load: 'alone' },
    { files: 300, size: 2000, rounds: 4, load: 'alone' },
  ])('spare quiet ones: $files of $size bytes, $rounds times $load', (fleet) => {
    const { files, load, rounds, size } = fleet;
    const site = new Site(newestVersion, { eventBytesMax: bytesMax });
    const quiet = [];
    const writeCount = files * rounds;
    for (let i = 0; i < writeCount; i++) {
      site.seconds = 100 + Math.floor(i / 100);
      if (i % (writeCount / 4) === 0)
        for (let n = 0; n < 3; n++) quiet.push(site.apply(set(`/quiet/${i}`, 20)));
      const file = order === 'in turn' ? i % files : Math.floor(i / rounds);
      site.apply(loads[load](`/busy/${file}`, size));
    }
    const readQuiet = () =>
      site.read({ unit: 'oldest', glob: new Glob('/quiet/*') }).events.map((it) => it.revision);
    expect(readQuiet()).toEqual(quiet);
    expect(verifyGaps(site, site.read(oldest))).toBeGreaterThan(0);
    expect(site.history.bytes).toBeLessThan(bytesMax + 20_000);
    site.restart();
    expect(readQuiet()).toEqual(quiet);
    verifyGaps(site, site.read(oldest));
  });
});

test('a few rewrites do not make a file busy when new files fill the history', () => {
  const site = new Site(newestVersion, { eventBytesMax: 256_000 });
  for (let i = 0; i < 200; i++) site.apply(set(`/new/${i}`, 2000));
  const revisions = [1, 2, 3].map(() => site.apply(set('/quiet', 100)));
  expect(revisions.filter((revision) => site.history.isBusyAt(revision))).toEqual([]);
});

test('a file that is rewritten slowly never becomes busy', () => {
  const site = new Site(newestVersion, { eventBytesMax: 256_000 });
  const countBusy = (path, pauseSeconds) => {
    const revisions = Array.from({ length: 30 }, () => {
      site.seconds += pauseSeconds;
      return site.apply(set(path));
    });
    return revisions.filter((revision) => site.history.isBusyAt(revision)).length;
  };
  expect([countBusy('/slow', 1000), countBusy('/fast', 0)]).toEqual([0, 22]);
});

test('no single large write moves a long series of small events', () => {
  const site = new Site(newestVersion, { eventBytesMax: 256_000 });
  for (let i = 0; i < 400; i++) site.apply(set(`/quiet/${i}`));
  const { sparse } = site.history;
  for (let i = 0; i < 40; i++) {
    const before = sparse.endIndex;
    site.apply(set('/busy', 4000));
    expect(sparse.endIndex - before).toBeLessThan(100);
  }
  expect([sparse.firstIndex, sparse.endIndex >= 400]).toEqual([0, true]);
});
