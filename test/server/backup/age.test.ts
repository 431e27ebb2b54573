// A store that denies deletion retains every increment and continuation.
import { expect, test } from 'vitest';
import { noBytes } from '../../../src/base/index.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import {
  findCluster,
  noVerification,
  restoreCluster,
  runMaintenance,
} from '../../../src/server/backup/index.ts';
import { listRecentIncrements } from '../../../src/server/backup/log-listing.ts';
import { continuationName, formatIncrementName } from '../../../src/server/backup/names.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { createBackupFixture, dayMs, firstFrom, hourMs } from './fixture.ts';

/** Adds an unreadable increment with its continuation. */
function addIncrement({ fakeCluster: { lineage, wallFrom }, store }, firstIndex, lastIndex) {
  const range = { firstIndex, lastIndex, wallMs: wallFrom, isFinal: lastIndex > firstIndex };
  const name = formatIncrementName(lineage, range, new Uint8Array(8));
  for (const each of [name, continuationName(lineage, firstIndex)])
    store.objects.set(each, { bytes: noBytes, storedMs: wallFrom });
  return name;
}

/** Uploads each of `count` entries on its own, and then a full copy. */
async function createAgedStore(count) {
  const fixture = await createBackupFixture();
  const { backupStore, fakeCluster } = fixture;
  await fixture.copied(1);
  while (fakeCluster.index < count) {
    fakeCluster.set('/a');
    addIncrement(fixture, fakeCluster.index, fakeCluster.index);
  }
  const origin = { wallMs: fakeCluster.wallFrom, entryHash: noBytes, isRestored: true };
  await storeFullCopy(backupStore, fakeCluster.lineage, fakeCluster.state, origin);
  return fixture;
}

const maintain = (
  { backupStore, clock, fakeCluster },
  proof,
  logger = silentLogger,
  mayWork = true,
) => {
  const wallMs = () => fakeCluster.wallFrom + clock.now();
  const retentionPolicy = { everyMs: dayMs, dailyMs: dayMs };
  const deps = { ...backupStore, clock, logger, node: fakeCluster.node(), retentionPolicy, wallMs };
  return runMaintenance(deps, { mayWork, isCopying: false, proof, latestCopyAgeMs: 0 });
};

/** Returns the requests and listed names of each task. */
async function measureCosts(count) {
  const fixture = await createAgedStore(count);
  const { backupStore, clock, fakeCluster, store } = fixture;
  const costs = {};
  const measure = async (task, run) => {
    costs[task] = 0;
    store.chooseFault = (call) => {
      costs[task]++;
      return call === 'remove' ? 'refused' : null;
    };
    return (await Promise.all([run(), clock.advance(5000)]))[0];
  };
  const read = (target) => () => restoreCluster({ ...backupStore, clock }, 'prod', target);
  for (const leads of [false, true]) {
    fakeCluster.set('/b');
    await (
      await measure(`start, ${leads}`, () => fixture.copier(fakeCluster.node({ leads })))
    ).one.stop();
  }
  const { restored } = await measure('latest', read({ kind: 'newest' }));
  expect(restored.lastEntry.index).toBe(fakeCluster.index);
  await measure('time', read({ kind: 'time', wallMs: restored.wallMs }));
  await measure(
    'old revision',
    read({ kind: 'revision', revision: fakeCluster.states[4].revision }),
  );
  await clock.advance(2 * dayMs);
  const proof = await measure('maintenance', () => maintain(fixture, noVerification));
  expect(proof).toMatchObject({ tookMs: expect.any(Number), trouble: null });
  const cluster = await findCluster(backupStore, 'prod');
  await measure('replace', () =>
    fixture.beginEpoch(cluster, { epochId: 'E' }, restored, firstFrom(restored.state)),
  );
  return costs;
}

test('copying, reading, maintenance and restoring cost the same at any age @slow', async () => {
  expect(await measureCosts(6400)).toEqual(await measureCosts(3200));
});

test('a partial listing finds a merged increment whose last parts are deleted @slow', async () => {
  const fixture = await createAgedStore(6400);
  const { fakeCluster, store } = fixture;
  for (let index = 1500; index < 6000; index++)
    store.objects.delete(addIncrement(fixture, index, index));
  const merged = addIncrement(fixture, 1500, 6500);
  expect(
    (await listRecentIncrements(store, fakeCluster.lineage)).map(({ name }) => name),
  ).toContain(merged);
});

test('a denied deletion is logged once, and pruning resumes when it is permitted', async () => {
  const fixture = await createBackupFixture();
  const { clock, store } = fixture;
  await fixture.copied(5);
  store.chooseFault = (call) => (call === 'remove' ? 'refused' : null);
  const lines = [];
  const logger = { ...silentLogger, info: (_, line) => lines.push(line) };
  let proof = noVerification;
  for (const mayWork of [true, true, false, true]) {
    await clock.advance(2 * hourMs);
    proof = await maintain(fixture, proof, logger, mayWork);
  }
  expect(lines).toEqual([expect.stringMatching(/^warning: .*s3:DeleteObject/)]);
  const { size } = store.objects;
  store.chooseFault = () => null;
  await maintain(fixture, proof);
  expect(store.objects.size).toBeLessThan(size);
});
