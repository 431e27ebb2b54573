// @slow
// Restores by time from a store that maintenance has merged, copied and pruned during a clock fault.
import { expect, test } from 'vitest';
import { restoreCluster } from '../../../src/server/backup/index.ts';
import { withHistory } from './clock-fixture.ts';
import { dayMs, hourMs } from './fixture.ts';

async function createHistory(kind) {
  const history = await withHistory(2, { hasOwnStoreClock: kind === 'bucket' });
  const { backupStore, clock, fakeCluster, maintain, moments, withClock } = history;
  const trueFromMs = fakeCluster.wallFrom;
  /** Records the current state shortly after a fault. Only `moments` with a correct clock remain. */
  const withFault = async (days, during) => {
    const { length } = moments;
    await withClock(days, during);
    moments.length = length;
    await maintain(0.01);
    moments.push({ wallMs: trueFromMs + clock.now(), revision: fakeCluster.state.revision });
    await maintain(0.01);
  };
  const read = async ({ wallMs }) => {
    const result = restoreCluster({ ...backupStore, clock }, 'prod', { kind: 'time', wallMs });
    result.catch(() => {});
    await clock.quiet();
    const { clockWarning, state } = (await result).restored;
    return { revision: state.revision, clockWarning };
  };
  const now = () => trueFromMs + clock.now();
  const listRecent = () => moments.filter((it) => it.wallMs > now() - 7 * dayMs);
  return { ...history, listRecent, now, read, withFault };
}

const faults = {
  'behind for 2 days': ({ withFault, work }) => withFault(-21, () => work(50)).then(() => work(30)),
  'ahead for 2 days, and no write follows': ({ maintain, withFault, work }) =>
    withFault(21, () => work(50)).then(() => maintain(30)),
  'ahead for 2 days, and its dates have since passed': ({ withFault, work }) =>
    withFault(5, () => work(50)).then(() => work(7 * 24)),
  'ahead during a restore': ({ replaceCluster, withFault, work, write }) =>
    withFault(21, () => replaceCluster().then(() => write(2))).then(() => work(5)),
  'behind before and during a restore': ({ maintain, replaceCluster, withFault, write }) =>
    withFault(-21, () => write(1).then(() => replaceCluster())).then(() => maintain(3)),
  'behind for 2 days that end with a restore': ({ maintain, replaceCluster, withFault, work }) =>
    withFault(-21, () => work(50).then(() => replaceCluster())).then(() => maintain(3)),
  'behind just after a restore': async ({ maintain, replaceCluster, withFault, write }) => {
    await replaceCluster();
    await withFault(-21, () => write(2));
    await maintain(3);
  },
};

test.each(
  Object.keys(faults).flatMap((fault) => ['directory', 'bucket'].map((kind) => [fault, kind])),
)('a clock that is %s spoils no other time in a %s', async (fault, kind) => {
  const history = await createHistory(kind);
  await faults[fault](history);
  for (const moment of history.listRecent())
    expect((await history.read(moment)).revision).toBe(moment.revision);
});

const ambiguities = {
  'a pause precedes a step back': [
    'bucket',
    async ({ clock, fakeCluster, moments, withFault, write }) => {
      const [last] = await write(1);
      await clock.advance(hourMs);
      fakeCluster.pausedMs += hourMs;
      moments.push({ ...last, wallMs: last.wallMs + hourMs / 2 });
      await withFault(-21, () => write(2));
    },
  ],
  'a restore and later writes have a clock that is ahead': [
    'bucket',
    ({ replaceCluster, withFault, write }) =>
      withFault(21, () => replaceCluster().then(() => write(3))),
  ],
  'a restore has a clock that is ahead': [
    'directory',
    ({ replaceCluster, withFault }) => withFault(21, replaceCluster),
  ],
  'a step back follows a jump ahead': [
    'directory',
    async ({ withFault, work, write }) => {
      await withFault(21, () => write(1));
      await withFault(-10, () => work(30));
    },
  ],
};

test.each(Object.keys(ambiguities))(
  'a restore selects the true state or warns if %s, and no write follows the correction',
  async (name) => {
    const [kind, fault] = ambiguities[name];
    const history = await createHistory(kind);
    await fault(history);
    await history.maintain(30);
    for (const moment of history.listRecent()) {
      const { clockWarning, revision } = await history.read(moment);
      expect(clockWarning ?? revision).toBeOneOf([moment.revision, expect.any(String)]);
    }
  },
);

const contradictions = {
  'the store received a later write before it': [
    'bucket',
    ({ withFault, work }) => withFault(0.5, () => work(50)),
  ],
  'a write after the correction is dated before it': [
    'directory',
    ({ withFault, work }) => withFault(0.5, () => work(50)).then(() => work(1)),
  ],
  'the next epoch has a write that is dated before it': [
    'directory',
    async ({ replaceCluster, withFault, work, write }) => {
      await withFault(0.5, () => write(1).then(() => replaceCluster()));
      await work(1);
    },
  ],
};

test.each(Object.keys(contradictions))(
  'a restore warns of a time near an error of hours if %s',
  async (name) => {
    const [kind, fault] = contradictions[name];
    const history = await createHistory(kind);
    await fault(history);
    await history.maintain(0.01);
    const wallMs = history.now();
    await history.maintain(30);
    expect((await history.read({ wallMs })).clockWarning).toMatch(
      /^a clock seems to have been wrong/,
    );
  },
);

test('a clock that was weeks behind causes no warning for the days before', async () => {
  const { moments, read, withFault, work } = await createHistory('directory');
  await withFault(-21, () => work(9));
  expect(await read(moments[1])).toEqual({ revision: moments[1].revision, clockWarning: null });
});

test.each(['directory', 'bucket', 'copied bucket'])(
  'a restore from a %s with correct clocks does not warn',
  async (kind) => {
    const history = await createHistory(kind.replace('copied ', ''));
    await history.restart(hourMs);
    await history.work(9);
    await history.replaceCluster();
    await history.work(30);
    // A nightly copy of a store gives each object the time of the next midnight.
    if (kind === 'copied bucket')
      for (const object of history.store.objects.values())
        object.storedMs = Math.ceil(object.storedMs / dayMs) * dayMs;
    for (const { revision, wallMs } of history.moments)
      expect(await history.read({ wallMs })).toEqual({ revision, clockWarning: null });
  },
);

test('a restore warns if an earlier epoch has only a daily copy for the time', async () => {
  const { moments, read, replaceCluster, work } = await createHistory('directory');
  await work(40);
  const [early, late] = [moments[11], moments.at(-1)];
  await replaceCluster();
  for (const moment of [early, late])
    expect(await read(moment)).toEqual({ revision: moment.revision, clockWarning: null });
  await work(10 * 24);
  for (const moment of [early, late]) {
    const { clockWarning, revision } = await read(moment);
    expect(revision).toBeLessThan(moment.revision);
    expect(clockWarning).toContain(
      `only one state is kept for that day: using revision ${revision}`,
    );
  }
});

test('a restore warns if a rollback of the store has cut off an earlier epoch', async () => {
  const { read, replaceCluster, store, work, write } = await createHistory('directory');
  const kept = new Set(store.objects.keys());
  const [, lost] = await write(4);
  await replaceCluster();
  for (const name of store.objects.keys()) if (!kept.has(name)) store.objects.delete(name);
  await write(60);
  await work(1);
  const { clockWarning, revision } = await read(lost);
  expect(revision).toBeLessThan(lost.revision);
  expect(clockWarning).toContain(`where this epoch ended: using revision ${revision}`);
});
