// @slow
import { describe, expect, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { findCluster, restoreCluster } from '../../../src/server/backup/index.ts';
import { scale } from '../../support/scale.ts';
import { createClockFixture } from './clock-fixture.ts';
import { createBackupFixture, dayMs, firstFrom, fullCopyNames, hourMs } from './fixture.ts';

test.each([3000, 3_600_000])(
  'a restore by time never selects a later state than requested after the clock was set back by %i ms for 8 s',
  async (backMs) => {
    const { write, stepClock, at } = await createClockFixture();
    const before = await write(5);
    await stepClock(-backMs);
    const during = await write(8);
    await stepClock(backMs);
    const after = await write(5);
    for (const moment of [...before, ...during, ...after]) {
      expect((await at(moment)).revision).toBe(moment.revision);
    }
    const { revision } = during[1];
    expect((await at(during[1])).clockWarning).toMatch(
      new RegExp(`set back by ${backMs / 1000} s.*revision ${revision};.*-at \\d+`),
    );
    for (const moment of [before[0], ...after]) expect((await at(moment)).clockWarning).toBe(null);
  },
);

test('a restore to a time without a leader omits later writes, although the clock was set back soon after', async () => {
  const { write, stepClock, at } = await createClockFixture();
  const [, last] = await write(2);
  // The cluster time stops without a leader.
  await stepClock(60_000);
  await write(2);
  await stepClock(-21 * dayMs);
  await write(2);
  expect((await at({ wallMs: last.wallMs + 30_000 })).revision).toBe(last.revision);
});

describe.each([true, false])('an outage (the store has its own clock: %s)', (hasOwnStoreClock) => {
  /** Writes before and after an outage of an hour, from which the node returns `behindMs` behind. */
  async function withOutage(behindMs) {
    const fixture = await createClockFixture({ hasOwnStoreClock });
    const { clock, copier, fakeCluster, write } = fixture;
    let { one } = fixture;
    const restart = async (downMs, stepMs) => {
      await one.stop();
      await clock.advance(downMs);
      fakeCluster.pausedMs += downMs;
      fakeCluster.wallFrom += stepMs;
      fakeCluster.term++;
      ({ one } = copier());
    };
    const [first, last] = await write(2);
    await restart(hourMs, -behindMs);
    const returned = (await write(3)).at(-1);
    const during = { wallMs: last.wallMs + hourMs / 2 };
    return { ...fixture, restart, stop: () => one.stop(), first, last, returned, during };
  }
  const setBack = expect.stringContaining('set back');
  const namesRevision = ({ revision }) => expect.stringMatching(`election use --at ${revision}$`);

  test.each([
    [2 * hourMs, 'while it runs'],
    [2 * hourMs, 'by a restart'],
    [21 * dayMs, 'while it runs'],
    [21 * dayMs, 'by a restart'],
    [21 * dayMs, 'never'],
  ])(
    'omits later writes if the clock returns %i ms behind, and is corrected %s',
    async (ms, how) => {
      const { at, during, first, last, restart, stepClock, write } = await withOutage(ms);
      if (how === 'while it runs') await stepClock(ms);
      if (how === 'by a restart') await restart(1000, ms);
      const [after] = await write(1);
      expect(await at(during)).toEqual({ revision: last.revision, clockWarning: setBack });
      if (how === 'never') return;
      expect((await at({ wallMs: last.wallMs + 2000 })).revision).toBe(last.revision);
      for (const moment of [first, after])
        expect((await at(moment)).revision).toBe(moment.revision);
      expect((await at(after)).clockWarning).toBe(null);
    },
  );

  test.each([
    [hourMs, 'while it runs'],
    [0.75 * hourMs, 'while it runs'],
  ])('names both states if a clock %i ms behind is corrected %s', async (ms, how) => {
    const { at, during, first, last, restart, returned, stepClock, write } = await withOutage(ms);
    await (how === 'by a restart' ? restart(1000, ms) : stepClock(ms));
    const [after] = await write(1);
    expect(await at(during)).toEqual({
      revision: returned.revision,
      clockWarning: namesRevision(last),
    });
    for (const { revision, wallMs } of [first, after])
      expect(await at({ wallMs })).toEqual({ revision, clockWarning: null });
  });

  test.each([0, 1])(
    'is found before a full copy that was stored while the clock was behind, %i terms later',
    async (terms) => {
      const fixture = await withOutage(21 * dayMs);
      const { at, clock, copier, during, fakeCluster, last, stepClock, store, write } = fixture;
      await fixture.stop();
      const scheduler = fixture.upkeep();
      await clock.advance(26 * hourMs);
      scheduler.stop();
      expect(fullCopyNames(store)).toHaveLength(1);
      fakeCluster.term += terms;
      copier();
      await write(1);
      await stepClock(21 * dayMs);
      await write(1);
      expect(await at(during)).toEqual({ revision: last.revision, clockWarning: setBack });
    },
  );

  test.each([
    ['an outage', (fixture) => fixture.restart(2 * hourMs, 0)],
    [
      'a jump ahead',
      async ({ stepClock, write }) => {
        await stepClock(14 * dayMs);
        await write(1);
        await stepClock(-14 * dayMs);
      },
    ],
  ])(
    'does not mistake a leader whose clock is 3 s behind for the start of %s',
    async (_, fault) => {
      const fixture = await withOutage(0);
      const { at, restart, store, write } = fixture;
      await restart(100, -3000);
      const [, , , moment] = await write(8);
      await fault(fixture);
      const [after] = await write(1);
      for (const object of store.objects.values()) object.storedMs = after.wallMs;
      expect((await at(moment)).revision).toBe(moment.revision);
      expect((await at({ wallMs: after.wallMs + 1000 })).revision).toBe(after.revision);
    },
  );

  test.each([
    [-4000, 60_000],
    [300_000, 20_000],
  ])(
    'leaves the other times exact if a node returns %i ms behind after %i ms, and is then corrected',
    async (behindMs, downMs) => {
      const { at, restart, stepClock, write } = await withOutage(0);
      const before = await write(2);
      await restart(downMs, -behindMs);
      await write(2);
      await stepClock(behindMs);
      for (const moment of [...before, ...(await write(8))])
        expect((await at(moment)).revision).toBe(moment.revision);
    },
  );

  test.each([
    [400_000, 0],
    [hourMs, 0],
    [hourMs, 20_000],
  ])(
    'selects the true states if the clock runs %i ms ahead for 5 minutes, after %i ms down',
    async (aheadMs, downMs) => {
      const { at, clock, restart, stepClock, store, write } = await withOutage(0);
      await clock.advance(2 * hourMs);
      await write(1);
      await (downMs > 0 ? restart(downMs, aheadMs) : stepClock(aheadMs));
      // A restore replays up to the next digest anyway, so the correction must come later.
      const early = (await write(300))[20];
      await stepClock(-aheadMs);
      const last = (await write(2)).at(-1);
      await clock.advance(aheadMs);
      const [after] = await write(1);
      // Merging gives old entries a late upload time.
      for (const object of store.objects.values()) object.storedMs = after.wallMs;
      expect(await at({ wallMs: early.wallMs + aheadMs })).toEqual({
        revision: last.revision,
        clockWarning: setBack,
      });
      expect((await at(early)).revision).toBe(early.revision);
    },
  );

  test('keeps later times exact once a small correction has settled', async () => {
    const { at, clock, stepClock, write } = await withOutage(0);
    await clock.advance(11 * 60_000);
    await write(1);
    await stepClock(-4000);
    await write(1);
    await clock.advance(11 * 60_000);
    for (const { revision, wallMs } of await write(6))
      expect(await at({ wallMs: wallMs - 4000 })).toEqual({ revision, clockWarning: null });
  });

  test('warns if the clock returns ahead, and no entry records its correction', async () => {
    const { at, clock, returned, stepClock, stop } = await withOutage(-14 * dayMs);
    await stop();
    await stepClock(-14 * dayMs);
    await clock.advance(hourMs);
    expect((await at(returned)).clockWarning).toContain('the clock was ahead');
  });

  test('with a correct clock causes no warning, although the clock is later set forward', async () => {
    const { at, during, last, returned, stepClock, write } = await withOutage(0);
    await stepClock(2000);
    const [after] = await write(1);
    const skipped = { ...returned, wallMs: returned.wallMs + 2000 };
    for (const { revision, wallMs } of [{ ...last, ...during }, returned, skipped])
      expect(await at({ wallMs })).toEqual({ revision, clockWarning: null });
    expect((await at({ wallMs: after.wallMs + 2000 })).clockWarning).toBe(null);
  });

  test('keeps the writes since an earlier small correction of the clock', async () => {
    const { at, restart, stepClock, store, write } = await withOutage(0);
    await stepClock(-2000);
    const last = (await write(3)).at(-1);
    await restart(60_000, 0);
    const [after] = await write(1);
    // Merging gives old entries a late upload time.
    for (const object of store.objects.values()) object.storedMs = after.wallMs;
    expect(await at({ wallMs: last.wallMs + 30_000 })).toEqual({
      revision: last.revision,
      clockWarning: null,
    });
  });

  test('is not suspected if the next leader has a clock that is slightly behind', async () => {
    const { at, restart, store, write } = await withOutage(0);
    await restart(100, -10_000);
    const last = (await write(3)).at(-1);
    for (const object of store.objects.values()) object.storedMs = last.wallMs + hourMs;
    expect(await at({ wallMs: last.wallMs + 1000 })).toEqual({
      revision: last.revision,
      clockWarning: null,
    });
  });
});

test('a clock that is wrong by weeks spoils no other time, among any outages', async () => {
  for (let seed = 1; seed <= scale(1000, 150); seed++) {
    const { below } = createPrng(seed);
    const pick = (choices) => choices[below(choices.length)];
    const fixture = await createBackupFixture({ hasOwnStoreClock: below(2) === 0 });
    const { clock, copier, fakeCluster, restored, store } = fixture;
    const trueFromMs = fakeCluster.wallFrom;
    let { one } = copier();
    const moments = [];
    const wait = async (ms) => {
      await clock.advance(ms / 2);
      if (fakeCluster.wallFrom === trueFromMs)
        moments.push({ wallMs: trueFromMs + clock.now(), revision: fakeCluster.state.revision });
      await clock.advance(ms / 2);
    };
    const write = () => {
      fakeCluster.set('/a', String(fakeCluster.index));
      return wait(4000);
    };
    /** Sets the clock's error, during an outage if `downMs` is not 0. */
    const change = async (downMs, errorMs = fakeCluster.wallFrom - trueFromMs) => {
      if (downMs > 0) await one.stop();
      fakeCluster.wallFrom = trueFromMs + errorMs;
      await wait(downMs || 4000);
      fakeCluster.pausedMs += downMs;
      fakeCluster.term += Math.sign(downMs);
      if (downMs > 0) ({ one } = copier());
      await write();
    };
    const carryOn = async () => {
      for (let i = below(4); i > 0; i--) await change(pick([0, 0, 4000, hourMs, 3 * dayMs]));
    };
    const [startMs, endMs] = [pick([0, 4000, hourMs]), pick([0, 4000, hourMs])];
    await write();
    await carryOn();
    await change(startMs, pick([-21, 14]) * dayMs);
    await carryOn();
    await change(endMs, 0);
    await carryOn();
    await one.stop();
    // Merging gives old entries a late upload time.
    if (below(2) === 0)
      for (const object of store.objects.values()) object.storedMs = trueFromMs + clock.now();
    await clock.advance(pick([0, 60 * dayMs]));
    for (const { revision, wallMs } of moments) {
      const { clockWarning, state } = await restored({ kind: 'time', wallMs });
      // With an outage at each end of the error, only the sum of their lengths is known.
      const isNamed = startMs > 0 && endMs > 0 && clockWarning?.endsWith(`--at ${revision}`);
      if (!isNamed) expect(state.revision, `seed ${seed}`).toBe(revision);
    }
  }
});

test('a restore by time detects that the clock was set back, even if a full copy was stored while the clock was wrong', async () => {
  const { clock, store, one, upkeep, write, stepClock, at } = await createClockFixture();
  const before = await write(3);
  await stepClock(-60_000);
  await write(3);
  await stepClock(60_000);
  await one.stop();
  upkeep();
  await clock.advance(26 * hourMs);
  expect(fullCopyNames(store)).toHaveLength(1);
  expect(await at(before[2])).toEqual({
    revision: before[2].revision,
    clockWarning: expect.stringContaining('set back by 60 s'),
  });
});

test('a wrong digest during the search for a step back does not fail an earlier restore', async () => {
  const { at, copier, fakeCluster, one, stepClock, write } = await createClockFixture();
  await one.stop();
  const node = fakeCluster.node();
  const spoil = (point) => (point.index > 300 ? { ...point, digest: '0'.repeat(32) } : point);
  const entries = async (...args) => {
    const answer = await node.entries(...args);
    return { ...answer, digests: answer.digests.map(spoil) };
  };
  copier({ ...node, entries });
  await write(2);
  await stepClock(2000);
  const [, { revision, wallMs }] = await write(400);
  expect(await at({ wallMs: wallMs + 2000 })).toEqual({ revision, clockWarning: null });
  await expect(at({ wallMs: wallMs + 400_000 })).rejects.toThrow('differs');
});

test('after a clock that ran ahead is corrected, a restore warns only for times that the clock showed twice', async () => {
  const { write, stepClock, at } = await createClockFixture();
  await write(2);
  await stepClock(5000);
  await write(2);
  await stepClock(-5000);
  const after = await write(8);
  const [first, last] = [after[0], after[7]];
  expect(await at(first)).toEqual({ revision: first.revision, clockWarning: expect.any(String) });
  expect(await at(last)).toEqual({ revision: last.revision, clockWarning: null });
});

describe.each([true, false])(
  'a clock is 30 days ahead for one write (the store has its own: %s)',
  (hasOwnStoreClock) => {
    async function withWrongWrite() {
      const fixture = await createClockFixture({ hasOwnStoreClock });
      const { clock, fakeCluster, stepClock, write } = fixture;
      const before = await write(2);
      await stepClock(30 * dayMs);
      await write(1);
      await stepClock(-30 * dayMs);
      const now = () => ({
        wallMs: fakeCluster.wallFrom + clock.now(),
        revision: fakeCluster.state.revision,
      });
      return { ...fixture, before, now };
    }

    test('other times select their states, and later objects have true dates', async () => {
      const { at, before, clock, now, one, restored, write } = await withWrongWrite();
      const idle = now();
      expect((await at(idle)).revision).toBe(idle.revision);
      await clock.advance(2000);
      for (const moment of [...before, idle, ...(await write(2))])
        expect((await at(moment)).revision).toBe(moment.revision);
      for (const { wallMs } of [one.report(), await restored()])
        expect(wallMs).toBe(now().wallMs - 1000);
    });

    test.each([0, 30])(
      'a later time selects the epoch of a restore whose clock is %i days ahead',
      async (days) => {
        const { backupStore, beginEpoch, clock, now, one, restored } = await withWrongWrite();
        await one.stop();
        const found = await restored();
        const claimant = { epochId: 'E', isForced: true, wallMs: now().wallMs + days * dayMs };
        await beginEpoch(
          await findCluster(backupStore, 'prod'),
          claimant,
          found,
          firstFrom(found.state),
        );
        const reads = [-500, 500].map((ms) =>
          restoreCluster({ ...backupStore, clock }, 'prod', {
            kind: 'time',
            wallMs: now().wallMs + ms,
          }),
        );
        await clock.quiet();
        expect((await Promise.all(reads)).map((it) => it.restored.state.lineage.epoch)).toEqual([
          1, 2,
        ]);
      },
    );
  },
);

test.each([
  [true, 0],
  [true, 20],
  [false, 0],
  [false, 20],
])(
  'an epoch that starts while the clock is ahead covers the times after the correction (the store has its own clock: %s, %i days later)',
  async (hasOwnStoreClock, days) => {
    const fixture = await createClockFixture({ hasOwnStoreClock });
    const { backupStore, beginEpoch, clock, copier, fakeCluster, stepClock, write } = fixture;
    const [, last] = await write(2);
    await fixture.one.stop();
    const found = await fixture.restored();
    await clock.advance(hourMs);
    fakeCluster.pausedMs += hourMs;
    await stepClock(14 * dayMs);
    const claimant = { epochId: 'E', isForced: true, wallMs: fakeCluster.wallFrom + clock.now() };
    const cluster = await findCluster(backupStore, 'prod');
    const begun = beginEpoch(cluster, claimant, found, firstFrom(found.state));
    await clock.quiet();
    fakeCluster.continueFrom(await begun);
    const { one } = copier();
    await write(2);
    await stepClock(-14 * dayMs);
    await clock.advance(2000);
    const moments = [last, { ...last, wallMs: last.wallMs + hourMs / 2 }, ...(await write(3))];
    await one.stop();
    await clock.advance(days * dayMs);
    for (const { revision, wallMs } of moments) {
      const read = restoreCluster({ ...backupStore, clock }, 'prod', { kind: 'time', wallMs });
      await clock.quiet();
      expect((await read).restored.state.revision).toBe(revision);
    }
  },
);

test('a restore to a time in a pause names both states if the clock returns ahead', async () => {
  const { at, clock, fakeCluster, stepClock, write } = await createClockFixture({
    hasOwnStoreClock: true,
  });
  const [, last] = await write(2);
  await clock.advance(60_000);
  fakeCluster.pausedMs += 60_000;
  await stepClock(14 * dayMs);
  const [, resumed] = await write(2);
  expect((await at({ wallMs: last.wallMs + 30_000 })).clockWarning).toMatch(
    new RegExp(`before the jump use --at ${last.revision}$`),
  );
  for (const { revision, wallMs } of [{ ...last, wallMs: last.wallMs - 100 }, resumed])
    expect(await at({ wallMs })).toEqual({ revision, clockWarning: null });
});

test.each([15_000, 300_000])(
  "a store's clock that is %i ms behind changes no time after an outage",
  async (behindMs) => {
    const { at, clock, fakeCluster, store, write } = await createClockFixture();
    const before = await write(2);
    await clock.advance(hourMs);
    fakeCluster.pausedMs += hourMs;
    fakeCluster.term++;
    const after = await write(4);
    await clock.advance(hourMs);
    for (const object of store.objects.values()) object.storedMs -= behindMs;
    for (const { revision, wallMs } of [...before, ...after])
      expect(await at({ wallMs })).toEqual({ revision, clockWarning: null });
  },
);

test("a store's clock that is behind changes no restore by time", async () => {
  const { at, stepClock, write } = await createClockFixture({ hasOwnStoreClock: true });
  await stepClock(dayMs);
  for (const { revision, wallMs } of await write(3))
    expect((await at({ wallMs: wallMs + dayMs })).revision).toBe(revision);
});

test('a restore while both clocks are behind does not hide the earlier epoch', async () => {
  const { backupStore, beginEpoch, clock, one, restored, stepClock, write } =
    await createClockFixture();
  const [, { revision, wallMs }] = await write(4);
  await one.stop();
  const found = await restored();
  await stepClock(-21 * dayMs);
  const claimant = { epochId: 'E', isForced: true };
  await beginEpoch(await findCluster(backupStore, 'prod'), claimant, found, firstFrom(found.state));
  await stepClock(21 * dayMs);
  const read = restoreCluster({ ...backupStore, clock }, 'prod', { kind: 'time', wallMs });
  await clock.quiet();
  const { clockWarning, state } = (await read).restored;
  expect([state.revision, clockWarning]).toEqual([revision, expect.stringContaining('two epochs')]);
});

test("a restore on a machine that is 40 s behind ignores a store's clock that is ahead", async () => {
  const { backupStore, beginEpoch, one, restored, store, write } = await createClockFixture();
  await write(1);
  await one.stop();
  const found = await restored();
  const { nowMs } = store;
  store.nowMs = async () => (await nowMs()) + 2 * hourMs;
  const claimant = { epochId: 'E', isForced: true, wallMs: found.wallMs - 40_000 };
  await beginEpoch(await findCluster(backupStore, 'prod'), claimant, found, firstFrom(found.state));
  expect(fullCopyNames(store)).toEqual([expect.stringContaining(`-00${found.wallMs}-`)]);
});
