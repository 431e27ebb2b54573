// Backups whose behaviour version a reader lacks. test/released runs the released readers.
import { describe, expect, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { formatStateDigest, newestVersion } from '../../../src/core/tree/index.ts';
import { snapshotFormatFor } from '../../../src/core/tree/snapshot/encoder.ts';
import { decodeIncrement } from '../../../src/protocol/index.ts';
import { listAllFullCopies, readObject } from '../../../src/server/backup/catalogue.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { findCluster, readEpochEnds } from '../../../src/server/backup/index.ts';
import { prune } from '../../../src/server/backup/pruning/prune.ts';
import { Cluster } from '../../support/cluster.ts';
import { createBackupFixture, dayMs, fullCopyNames, incrementNames } from './fixture.ts';

const laterVersion = newestVersion + 1;
const raise = (behaviourVersion) => ({ kind: 'raiseVersion', behaviourVersion });
const refusal = (text) => ({ code: 'ERR_STORE_REFUSED', message: expect.stringMatching(text) });

/** Returns the index and version of each fence in the store. */
async function listFences(backupStore) {
  const fences = [];
  for (const name of incrementNames(backupStore.store)) {
    for (const point of (await readObject(backupStore, name, decodeIncrement)).digests)
      if (/^f+$/.test(point.digest)) fences.push([point.index, point.version]);
  }
  return fences;
}

describe('a log that continues in a later behaviour version', () => {
  async function createLaterLog() {
    const fixture = await createBackupFixture();
    const { busy, clock, copier, fakeCluster } = fixture;
    const { one } = copier();
    await busy(2);
    const before = fakeCluster.state;
    const beforeMs = fakeCluster.wallFrom + clock.now() - 1;
    fakeCluster.write(raise(laterVersion));
    await busy(2);
    await one.stop();
    return { ...fixture, before, beforeMs };
  }

  test('is not restored beyond that entry', async () => {
    const { before, beforeMs, restored } = await createLaterLog();
    const advice = `behaviour version ${laterVersion}.*use the release that wrote.*--at ${before.revision} `;
    for (const target of [
      { kind: 'newest' },
      { kind: 'revision', revision: before.revision + 1 },
      { kind: 'time', wallMs: beforeMs + 2 },
    ])
      await expect(restored(target)).rejects.toMatchObject(refusal(advice));
  });

  test('is restored up to that entry', async () => {
    const { before, beforeMs, restored } = await createLaterLog();
    for (const target of [
      { kind: 'revision', revision: before.revision },
      { kind: 'time', wallMs: beforeMs },
    ])
      expect((await restored(target)).state).toEqual(before);
  });

  test('leaves the keys that its epoch issued unknown', async () => {
    const { backupStore, before, clock } = await createLaterLog();
    const { epochs } = await findCluster(backupStore, 'prod');
    const ends = readEpochEnds({ ...backupStore, clock }, epochs, before);
    await clock.quiet();
    expect(await ends).toMatchObject({ keySpaces: null, isComplete: false });
  });
});

describe('a full copy of a later behaviour version', () => {
  /** The log ends before the copy, so a reader that skipped it would return an old state. */
  async function createLaterCopy() {
    const fixture = await createBackupFixture();
    const { backupStore, clock, copied, fakeCluster } = fixture;
    await copied(2);
    const before = fakeCluster.state;
    fakeCluster.append({ kind: 'noop' });
    const state = { ...fakeCluster.state, behaviourVersion: laterVersion };
    const wallMs = fakeCluster.wallFrom + clock.now();
    const origin = { wallMs, entryHash: new Uint8Array(), isRestored: false };
    await storeFullCopy(backupStore, fakeCluster.lineage, state, origin);
    return { ...fixture, before, wallMs };
  }

  test('is refused instead of skipped, unless an earlier state is requested', async () => {
    const { before, restored, wallMs } = await createLaterCopy();
    for (const target of [{ kind: 'newest' }, { kind: 'time', wallMs }])
      await expect(restored(target)).rejects.toMatchObject(refusal('a later release wrote'));
    const { revision } = before;
    expect((await restored({ kind: 'revision', revision })).state).toEqual(before);
    await expect(restored({ kind: 'revision', revision: revision + 1 })).rejects.toThrow(
      `up to revision ${revision}`,
    );
  });

  test('is not pruned as damaged', async () => {
    const { backupStore, fakeCluster, store, wallMs } = await createLaterCopy();
    const fullCopies = await listAllFullCopies(store, fakeCluster.lineage);
    const increments = [{ name: incrementNames(store)[0], lastIndex: 1, storedAtMs: 0 }];
    const byPrefix = new Map([[fullCopies[0].prefix, 3 * dayMs]]);
    const times = { nowMs: wallMs + 3 * dayMs, ages: { byPrefix, endMs: 0 } };
    const keep = { everyMs: dayMs, dailyMs: 0 };
    const done = await prune(backupStore, { fullCopies, increments }, keep, times, false);
    expect([done.removedCount, fullCopyNames(store).length]).toEqual([1, 1]);
  });
});

describe('the copier', () => {
  test('fences a raise in the increment that contains it, also after a failed upload', async () => {
    const { backupStore, busy, copier, fakeCluster, restored, store } = await createBackupFixture();
    const { one } = copier();
    await busy(1);
    const { create } = store;
    store.create = () => Promise.reject(new ClusterError('ERR_STORE_UNREACHABLE', 'down'));
    const { index } = fakeCluster;
    for (const version of [3, 4, 5]) fakeCluster.write(raise(version));
    await busy(2);
    store.create = create;
    await busy(10);
    await one.stop();
    expect(await listFences(backupStore)).toEqual(
      [2, 3, 4, 3, 2].map((version, i) => [index + 1 + i, version]),
    );
    expect((await restored()).state).toEqual(fakeCluster.state);
  });

  test('fences every earlier version when it finds the version already raised', async () => {
    const { backupStore, busy, clock, copied, copier, fakeCluster, restored } =
      await createBackupFixture();
    fakeCluster.write(raise(5));
    await copied(1);
    const earlier = await listFences(backupStore);
    const { index } = fakeCluster;
    // A true digest at the index of a fence must not replace it.
    const digests = [index, index + 1].map((at) => ({ index: at, version: 5, digest: '' }));
    await busy(1);
    for (const point of digests) point.digest = formatStateDigest(fakeCluster.states[point.index]);
    const { one } = copier(fakeCluster.node({ digests }));
    await clock.advance(1000);
    await one.stop();
    const last = await readObject(
      backupStore,
      incrementNames(backupStore.store).at(-1),
      decodeIncrement,
    );
    expect(last.digests.map((point) => point.index - index)).toEqual([0, 1, 2, 3]);
    expect(await listFences(backupStore)).toEqual([
      ...earlier,
      ...[4, 3, 2].map((version, i) => [index + 1 + i, version]),
    ]);
    expect((await restored()).state).toEqual(fakeCluster.state);
  });
});

test('the latest behaviour version has its own snapshot format, which earlier releases reject', () => {
  expect(snapshotFormatFor(newestVersion)).toBeGreaterThan(snapshotFormatFor(newestVersion - 1));
});

test('a running node stops before it applies an entry that starts a later behaviour version', async () => {
  const cluster = await Cluster.of('A');
  const { revision } = cluster.node('A').view();
  cluster.propose('A', raise(laterVersion));
  await expect(cluster.run(100)).rejects.toThrow(`starts behaviour version ${laterVersion}`);
  expect(cluster.node('A').view().revision).toBe(revision);
});
