// @slow
// By default the store is a local directory, so its times come from the node's wrong clock.
import { expect, test } from 'vitest';
import { ClusterError, createPrng } from '../../../src/base/index.ts';
import { pickShare, scale } from '../../support/scale.ts';
import { withHistory } from './clock-fixture.ts';
import { dayMs, fullCopyNames, hourMs, incrementNames } from './fixture.ts';

const faults = {
  'a clock 2 days ahead for an hour': ({ withClock, work }) => withClock(2, () => work(1.02)),
  'a clock 21 days ahead for an hour': ({ withClock, work }) => withClock(21, () => work(1.02)),
  'a clock 21 days ahead for 23 hours': ({ withClock, work }) => withClock(21, () => work(23)),
  'a clock 21 days behind for an hour': ({ withClock, work }) => withClock(-21, () => work(1.02)),
  'a clock 21 days behind for 2 days': ({ withClock, work }) => withClock(-21, () => work(48)),
  'a clock behind at the last write': async ({ maintain, withClock, write }) => {
    await maintain(26);
    // A single increment is not merged, so it keeps its wrong upload time.
    await withClock(-21, () => write(1));
    await maintain(72);
  },
  'two jumps ahead': async ({ withClock, work }) => {
    await withClock(21, () => work(2));
    await work(3);
    await withClock(22, () => work(2));
  },
  'two jumps ahead without a write between them': async ({ maintain, withClock, work }) => {
    await withClock(21, () => work(1.02));
    await maintain(51);
    await withClock(21, () => maintain(1.02));
  },
  'two steps back': async ({ withClock, work }) => {
    await withClock(-5, () => work(12));
    await work(11);
    await withClock(-2, () => work(12));
  },
  'a clock 21 days ahead for 3 days': ({ withClock, work }) => withClock(21, () => work(72)),
  'six restarts with a clock that is ahead': async ({ restart, withClock, work }) => {
    for (let i = 0; i < 6; i++) {
      await withClock(21, () => restart().then(() => work(2)));
      await restart().then(() => work(25));
    }
  },
  'a restore while the clock is ahead': ({ replaceCluster, withClock, work }) =>
    withClock(21, () => replaceCluster().then(() => work(3))),
  'a restore while the clock is behind': async ({ replaceCluster, withClock, work }) => {
    await withClock(-21, replaceCluster);
    await work(48);
  },
};

test.each(pickShare(Object.keys(faults), 3))(
  '%s expires no state of the last week',
  async (fault) => {
    const history = await withHistory(9);
    await faults[fault](history);
    expect(await history.findLost()).toEqual([]);
    await history.work(32);
    expect(await history.findLost()).toEqual([]);
    expect(await history.findLost(Number.POSITIVE_INFINITY)).not.toEqual([]);
  },
);

test('full copies that a clock dated too early displace no daily copy', async () => {
  const { store, withClock, work } = await withHistory(9);
  const before = fullCopyNames(store);
  await withClock(-21, () => work(48));
  await work(9 * 24);
  expect(fullCopyNames(store)).toEqual(expect.arrayContaining(before));
});

test('a store that was copied without its upload times keeps its daily copies', async () => {
  const { clock, fakeCluster, store, work } = await withHistory(9);
  const before = fullCopyNames(store);
  for (const object of store.objects.values()) object.storedMs = fakeCluster.wallFrom + clock.now();
  await work(10 * 24);
  expect(fullCopyNames(store)).toEqual(expect.arrayContaining(before));
});

test.each(pickShare([4, 12, 20], 3))(
  'a clock 35 hours ahead at %i:00 expires no state of the last week',
  async (hour) => {
    const { findLost, maintain, withClock, work, write } = await withHistory(9);
    await work(hour);
    await write(1);
    await withClock(35 / 24, () => maintain(1.02));
    expect(await findLost()).toEqual([]);
  },
);

test('any clock faults expire no state of the last week, and stop no expiry', async () => {
  for (let seed = 1; seed <= scale(200, 3); seed++) {
    const { below } = createPrng(seed);
    const pick = (choices) => choices[below(choices.length)];
    const history = await withHistory(9, { hasOwnStoreClock: below(4) === 0 });
    const { findLost, maintain, withClock, work } = history;
    const lostCount = (await findLost(Number.POSITIVE_INFINITY)).length;
    const run = () => pick([work, maintain])(pick([1.02, 5, 12, 30]));
    for (let i = 0; i < 5; i++) {
      await withClock(pick([-1, 1]) * pick([0.5, 1.25, 2, 5, 21]), run);
      await run();
      expect(await findLost(), `seed ${seed}`).toEqual([]);
    }
    await work(48);
    const lost = await findLost(Number.POSITIVE_INFINITY);
    expect(lost.length, `seed ${seed}`).toBeGreaterThan(lostCount);
  }
});

test('the states before a long outage expire after a week of running', async () => {
  const { findLost, maintain, restart } = await withHistory();
  await restart(21 * dayMs);
  await maintain(5 * 24);
  expect(await findLost(Number.POSITIVE_INFINITY)).toEqual([]);
  await maintain(9 * 24);
  expect(await findLost(Number.POSITIVE_INFINITY)).not.toEqual([]);
});

test('an idle cluster keeps only its latest state after the daily period', async () => {
  const { maintain, store } = await withHistory(4);
  await maintain(33 * 24);
  expect([fullCopyNames(store).length, incrementNames(store)]).toEqual([1, []]);
});

test('an idle cluster that restarts every day retains at most twice the daily copies', async () => {
  const { maintain, restart, store } = await withHistory(0);
  for (let day = 0; day < 75; day++) await restart().then(() => maintain(26));
  expect(fullCopyNames(store).length).toBeGreaterThan(30);
  expect(fullCopyNames(store).length).toBeLessThan(66);
});

test('a restore of a state with a later cluster time expires no state of the last week', async () => {
  const { findLost, replaceCluster, work } = await withHistory(9);
  await replaceCluster(21 * dayMs);
  await work(26);
  expect(await findLost()).toEqual([]);
});

test('unreadable full copies expire too', async () => {
  const { clock, fakeCluster, findLost, store, work } = await withHistory(9);
  const [first] = fullCopyNames(store);
  const { read } = store;
  store.read = (name) => {
    const ageMs = fakeCluster.wallFrom + clock.now() - store.objects.get(name)?.storedMs;
    if (!name.endsWith('/end') || !(ageMs > 25 * dayMs)) return read(name);
    return Promise.reject(new ClusterError('ERR_STORE_REFUSED', 'archived'));
  };
  await work(34 * 24);
  store.read = read;
  expect(await findLost()).toEqual([]);
  expect(fullCopyNames(store)).not.toContain(first);
});

test.each([
  ['a full copy', 0, 0],
  ['a full copy', 0, 2],
  ['the record of a test', 26, 0],
  ['the record of a test', 26, 2],
])(
  'test restores stay daily after a clock that was ahead dated %s (%i hours idle, %i later writes)',
  async (_, idleHours, writeCount) => {
    const { clock, fakeCluster, maintain, withClock, write } = await withHistory();
    await write(1);
    await maintain(idleHours);
    await withClock(21, () => maintain(1.02));
    await write(writeCount);
    for (const hours of [1.02, 12]) expect((await maintain(hours)).trouble).toBe(null);
    for (const hours of [14, 48]) {
      const { atMs, trouble } = await maintain(hours);
      const ageMs = fakeCluster.wallFrom + clock.now() - atMs;
      expect([ageMs >= 0, ageMs <= 26 * hourMs, trouble]).toEqual([true, true, null]);
    }
  },
);

test('the report dates no test restore by a write', async () => {
  const { maintain, withClock, write } = await withHistory();
  await write(1);
  await withClock(21, () => maintain(1.02));
  await write(1);
  expect((await maintain(1.02)).atMs).toBe(null);
});

test.each([true, false])(
  'a write while the clock is behind keeps the state of the idle days before it (the store has its own clock: %s)',
  async (hasOwnStoreClock) => {
    const { at, maintain, withClock, write } = await withHistory(0, { hasOwnStoreClock });
    const [last] = await write(1);
    await maintain(10 * 24);
    await withClock(-21, () => write(3));
    await maintain(9 * 24);
    const { message } = await at({ wallMs: last.wallMs + 5 * dayMs });
    expect(message).toContain(`doozer:${last.revision} `);
  },
);

test.each([21, -21])('a node whose clock is %i days ahead loses no daily copy', async (days) => {
  const { store, withClock, work } = await withHistory(3, { hasOwnStoreClock: true });
  await withClock(days, () => work(24));
  const before = fullCopyNames(store);
  await work(24 * 24);
  expect(fullCopyNames(store)).toEqual(expect.arrayContaining(before));
});

test('restores that are less than a day apart do not stop the expiry', async () => {
  const { findLost, replaceCluster, work } = await withHistory(9);
  const before = await findLost(Number.POSITIVE_INFINITY);
  for (let i = 0; i < 5; i++) await replaceCluster().then(() => work(20));
  expect((await findLost(Number.POSITIVE_INFINITY)).length).toBeGreaterThan(before.length);
});

test('a record with a future time is deleted, so that it never counts as a test restore', async () => {
  const { maintain, store, withClock } = await withHistory();
  const listRecords = () => [...store.objects.keys()].filter((name) => name.includes('/verified/'));
  await maintain(26);
  await withClock(21, () => maintain(1.02));
  const future = listRecords().sort().at(-1);
  await maintain(1.02);
  expect([typeof future, listRecords().includes(future)]).toEqual(['string', false]);
});

test.each(['work', 'maintain'])('a clock that is behind dates no full copy (%s)', async (what) => {
  const history = await withHistory();
  await history.write(1);
  const before = fullCopyNames(history.store);
  await history.withClock(-21, () => history[what](4));
  expect(fullCopyNames(history.store)).toEqual(before);
  const records = [...history.store.objects.keys()].filter((name) => name.includes('/verified/'));
  expect(records.length).toBeLessThanOrEqual(1);
});

test('an upload while the clock was ahead postpones no merge', async () => {
  const { maintain, store, withClock, write } = await withHistory();
  await withClock(21, () => write(1));
  await write(3);
  const countMerged = () => incrementNames(store).filter((name) => name.includes('-final')).length;
  const before = countMerged();
  await maintain(3);
  expect(countMerged()).toBe(before + 1);
});
