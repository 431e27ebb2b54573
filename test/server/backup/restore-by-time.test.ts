// @slow
// Restores by time from a store that maintenance has merged, copied and pruned during a clock fault.
import { expect, test } from 'vitest';
import { createClockFixture, withHistory } from './clock-fixture.ts';
import { dayMs, hourMs } from './fixture.ts';

const isRefusal = (result) => /is ambiguous/.test(result?.message);

async function createHistory(kind) {
  const history = await withHistory(2, { hasOwnStoreClock: kind === 'bucket' });
  const { clock, fakeCluster, maintain, moments, withClock } = history;
  const trueFromMs = fakeCluster.wallFrom;
  const now = () => trueFromMs + clock.now();
  /** Records the current state shortly after a fault. Only `moments` with a correct clock remain. */
  const withFault = async (days, during) => {
    const { length } = moments;
    await withClock(days, during);
    moments.length = length;
    await maintain(0.01);
    moments.push({ wallMs: now(), revision: fakeCluster.state.revision });
    await maintain(0.01);
  };
  const listRecent = () => moments.filter((it) => it.wallMs > now() - 7 * dayMs);
  return { ...history, listRecent, withFault };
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
)('a time selects its true state or is refused, if a clock is %s in a %s', async (fault, kind) => {
  const history = await createHistory(kind);
  await faults[fault](history);
  for (const moment of history.listRecent()) {
    const result = await history.at(moment);
    if (!isRefusal(result)) expect(result).toBe(moment.revision);
  }
});

test.each([hourMs, -hourMs, 21 * dayMs, -21 * dayMs])(
  'a time is refused with its candidates if the clock was then wrong by %i ms',
  async (errorMs) => {
    const { at, stepClock, write } = await createClockFixture();
    const before = await write(2);
    await stepClock(errorMs);
    const during = await write(15);
    await stepClock(-errorMs);
    const after = await write(2);
    const { message } = await at(during[1]);
    const line = /\n {2}doozer:(\d+) {2}after set \/a \(.*Z\), before set \/a \(.*Z\)/g;
    const revisions = [...message.matchAll(line)].map(([, revision]) => Number(revision));
    expect(revisions).toEqual([before[1].revision, during[14].revision]);
    expect(await at(errorMs > 0 ? before[0] : after[0])).toBe(
      (errorMs > 0 ? before : after)[0].revision,
    );
  },
);

test('a time is refused if the last writes are dated in the future', async () => {
  const { at, stepClock, write } = await createClockFixture();
  await write(2);
  await stepClock(hourMs);
  const [first] = await write(3);
  await stepClock(-hourMs);
  expect(await at(first)).toSatisfy(isRefusal);
});

test.each(['directory', 'bucket', 'copied bucket'])(
  'an outage, a restore and a skew of seconds cause no refusal in a %s',
  async (kind) => {
    const history = await createHistory(kind.replace('copied ', ''));
    await history.restart(hourMs);
    await history.work(9);
    await history.withClock(-5000 / dayMs, () => history.restart());
    await history.maintain(0.01);
    await history.replaceCluster();
    await history.work(30);
    // A nightly copy of a store gives each object the time of the next midnight.
    if (kind === 'copied bucket')
      for (const object of history.store.objects.values())
        object.storedMs = Math.ceil(object.storedMs / dayMs) * dayMs;
    for (const moment of history.moments) expect(await history.at(moment)).toBe(moment.revision);
  },
);

test('a time is refused if an earlier epoch has only a daily copy for it', async () => {
  const { at, moments, replaceCluster, work } = await createHistory('directory');
  await work(40);
  const [early, late] = [moments[11], moments.at(-1)];
  await replaceCluster();
  for (const moment of [early, late]) expect(await at(moment)).toBe(moment.revision);
  await work(10 * 24);
  for (const moment of [early, late])
    expect((await at(moment)).message).toMatch(/only one state is kept for that day; .* --at \d+ /);
});

test('a time is refused if a rollback of the store has cut off an earlier epoch', async () => {
  const { at, replaceCluster, store, work, write } = await createHistory('directory');
  const kept = new Set(store.objects.keys());
  const [, lost] = await write(4);
  await replaceCluster();
  for (const name of store.objects.keys()) if (!kept.has(name)) store.objects.delete(name);
  await write(60);
  await work(1);
  expect((await at(lost)).message).toMatch(/where that epoch ended; .* --at \d+ /);
});
