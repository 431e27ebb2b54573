import { expect, test } from 'vitest';
import { ClusterError, noBytes, createPrng as prngOf } from '../../../src/base/index.ts';
import { formatStateDigest } from '../../../src/core/tree/index.ts';
import { listFullCopies } from '../../../src/server/backup/catalogue.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { noVerification, runMaintenance } from '../../../src/server/backup/index.ts';
import { AgeCounter } from '../../../src/server/backup/pruning/ages.ts';
import { findPrunable } from '../../../src/server/backup/pruning/retention.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { createBackupFixture, dayMs, fullCopyNames, hourMs, incrementNames } from './fixture.ts';

test('after pruning, any time in the last week and one state for each of 30 days can be restored @slow', async () => {
  const { clock, fakeCluster, store, copier, upkeep, restored } = await createBackupFixture();
  const prng = prngOf(11);
  const times = [0, 0];
  const write = () => {
    fakeCluster.set(`/f/${prng.below(40)}`, String(times.length));
    times.push(fakeCluster.wallFrom + Math.floor(clock.now()));
  };
  /** Returns the cluster's state at a wall time. */
  const stateAt = (wallMs) => fakeCluster.states[times.findLastIndex((time) => time <= wallMs) + 1];
  const { remove } = store;
  let removed = 0;
  store.remove = (names) => {
    removed += names.length;
    return remove(names);
  };
  // Two copiers run concurrently, and the store fails occasionally.
  copier();
  copier();
  let injectsFaults = true;
  const faults = ['unreachable', 'lost'];
  store.chooseFault = () =>
    injectsFaults && prng.below(2000) === 0 ? faults[prng.below(2)] : null;
  const scheduler = upkeep();
  let checked = 0;
  for (let step = 0; step < 160; step++) {
    const before = removed;
    injectsFaults = true;
    // Include periodic weekends with few writes.
    if (step % 40 > 6) for (let i = prng.below(6); i > 0; i--) write();
    await clock.advance(700);
    if (prng.below(2) === 0) write();
    await clock.advance(700);
    clock.jump(hourMs * (1 + prng.below(14)));
    await clock.advance(700);
    if (removed === before) continue;
    injectsFaults = false;
    const nowMs = fakeCluster.wallFrom + clock.now();
    const wallMs = Math.max(fakeCluster.wallFrom + 1000, nowMs - dayMs - prng.below(6 * dayMs));
    const found = await restored({ kind: 'time', wallMs });
    expect(formatStateDigest(found.state), `step ${step}`).toBe(formatStateDigest(stateAt(wallMs)));
    const daysMs =
      Math.floor(Math.max(fakeCluster.wallFrom + dayMs, nowMs - prng.below(29 * dayMs)) / dayMs) *
      dayMs;
    const daily = await restored({ kind: 'time', wallMs: daysMs }).catch(({ message }) => {
      const [, revision] = /only one state is kept; .* --at (\d+) /.exec(message) ?? [];
      return restored({ kind: 'revision', revision: Number(revision) });
    });
    expect(formatStateDigest(daily.state)).toBe(formatStateDigest(stateAt(daily.wallMs)));
    expect(times.some((time) => time > daily.wallMs && time <= daysMs - 3 * dayMs)).toBe(false);
    checked++;
  }
  expect(checked).toBeGreaterThan(30);
  expect(scheduler.verificationReport).toMatchObject({ trouble: null });
  expect(clock.now()).toBeGreaterThan(45 * dayMs);
  expect(fullCopyNames(store).length).toBeLessThan(45);
  expect(incrementNames(store).length).toBeLessThan(300);
});

test("prunes by each period's longest value among the members, and not while those are unknown", async () => {
  const { backupStore, clock, copied, fakeCluster, store } = await createBackupFixture();
  const run = (readRetentionPolicies) =>
    runMaintenance(
      {
        ...backupStore,
        clock,
        logger: silentLogger,
        node: { ...fakeCluster.node(), readRetentionPolicies },
        retentionPolicy: { everyMs: hourMs, dailyMs: hourMs },
        wallMs: () => fakeCluster.wallFrom + clock.now(),
      },
      { mayWork: true, isCopying: false, proof: noVerification, latestCopyAgeMs: 0 },
    );
  const maintain = (read) => Promise.all([run(read), clock.advance(5000)]);
  const members =
    (...days) =>
    async () =>
      days.map(([every, daily]) => ({ everyMs: every * dayMs, dailyMs: daily * dayMs }));
  for (let day = 0; day < 8; day++) {
    await copied(1);
    clock.jump(dayMs + hourMs);
    await maintain(members([30, 30]));
  }
  const count = () => [incrementNames(store).length, fullCopyNames(store).length];
  await maintain(members([30, 30]));
  const [increments, copies] = count();
  await maintain(() => Promise.reject(new ClusterError('ERR_NO_LEADER', 'no leader')));
  await maintain(members([1, 1], [30, 30]));
  expect(count()).toEqual([increments, copies]);
  await maintain(members([1, 30], [2, 2]));
  expect(count()).toEqual([expect.toSatisfy((left) => left < increments), copies]);
  await maintain(members([1, 1]));
  expect(count()[1]).toBeLessThan(copies);
});

const log = (firstIndex, lastIndex, dayOf, isFinal = false) => ({
  name: `log ${firstIndex}-${lastIndex}`,
  firstIndex,
  lastIndex,
  isFinal,
  sizeBytes: 1,
  wallMs: dayOf * dayMs,
  storedAtMs: dayOf * dayMs,
});
const full = (index, dayOf, isComplete = true) => ({
  prefix: `full ${index}`,
  objectNames: [`full ${index}`],
  index,
  isComplete,
  sizeBytes: 1,
  wallMs: dayOf * dayMs,
  storedAtMs: dayOf * dayMs,
});
const keep = { everyMs: 2 * dayMs, dailyMs: 5 * dayMs };

function timesAt(day, { fullCopies }, endDay = day) {
  const nowMs = day * dayMs;
  const byPrefix = new Map(
    fullCopies.map(({ prefix, storedAtMs }) => [prefix, nowMs - storedAtMs]),
  );
  return { nowMs, ages: { byPrefix, endMs: nowMs - endDay * dayMs } };
}

test('eventually prunes everything of a superseded epoch except its last verified full copy', () => {
  const held = {
    increments: [log(1, 10, 9.5), log(11, 20, 10.5), log(21, 30, 10.9)],
    fullCopies: [full(10, 9.6), full(20, 10.6)],
  };
  const at = (day, proved = null) => findPrunable(held, keep, timesAt(day, held, 11), proved);
  expect(at(11.5)).toEqual([]);
  expect(at(13.5)).toEqual(['log 1-10']);
  expect(at(14.1)).toEqual(['log 1-10', 'log 11-20', 'log 21-30']);
  expect(at(16.7)).toEqual(['full 10', 'log 1-10', 'log 11-20', 'log 21-30']);
  expect(at(17.1, 'full 20')).toHaveLength(4);
  expect(at(17.1)).toHaveLength(5);
});

test.each([
  ['a true date', 11.2, ['full 20']],
  ['a date that is ahead', 10.9, []],
])('of two full copies with one date, the first is pruned only if it has %s', (_, day, pruned) => {
  const misdated = { ...full(20, day), wallMs: 11.2 * dayMs };
  const held = { increments: [], fullCopies: [full(10, 9.9), misdated, full(30, 11.8)] };
  expect(findPrunable(held, keep, timesAt(15, held), null)).toEqual(pruned);
});

test('prunes an incomplete full copy after a day', () => {
  const held = { increments: [log(1, 10, 1)], fullCopies: [full(10, 1.5, false)] };
  const at = (day) => findPrunable(held, keep, timesAt(day, held), null);
  expect([at(2), at(3), at(30)]).toEqual([[], ['full 10'], ['full 10']]);
});

test.each([8, 24, -24, 21 * 24, -21 * 24])(
  'a leader in turn whose clock is %i hours ahead adds at most a day to any age',
  async (errorHours) => {
    const { backupStore, fakeCluster, store } = await createBackupFixture();
    const { lineage, state, wallFrom } = fakeCluster;
    for (let i = 0; i < 60; i++) {
      const [clusterTime, appliedTerm] = [i * 3 * hourMs, 1 + Math.floor(i / 4)];
      const wallMs = wallFrom + clusterTime + (appliedTerm % 3 === 0 ? errorHours * hourMs : 0);
      const copy = { ...state, appliedIndex: i + 10, appliedTerm, clusterTime };
      await storeFullCopy(backupStore, lineage, copy, {
        wallMs,
        entryHash: noBytes,
        isRestored: true,
      });
    }
    const fulls = await listFullCopies(store, lineage);
    const { byPrefix } = await new AgeCounter(backupStore, 0).measureEpoch(1, fulls);
    const errorMs = byPrefix.get(fulls[0].prefix) - 59 * 3 * hourMs;
    expect([errorMs >= 0, errorMs <= dayMs]).toEqual([true, true]);
  },
);
