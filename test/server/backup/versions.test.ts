// Backups whose behaviour version a reader lacks.
import { describe, expect, test } from 'vitest';
import { newestVersion } from '../../../src/core/tree/index.ts';
import { snapshotFormatFor } from '../../../src/core/tree/snapshot/encoder.ts';
import { listAllFullCopies } from '../../../src/server/backup/catalogue.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { findCluster, readEpochEnds } from '../../../src/server/backup/index.ts';
import { prune } from '../../../src/server/backup/pruning/prune.ts';
import { Cluster } from '../../support/cluster.ts';
import { createBackupFixture, dayMs, fullCopyNames, incrementNames } from './fixture.ts';

const laterVersion = newestVersion + 1;
const raise = (behaviourVersion) => ({ kind: 'raiseVersion', behaviourVersion });
const refusal = (text) => ({ code: 'ERR_STORE_REFUSED', message: expect.stringMatching(text) });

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
