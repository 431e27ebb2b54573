// @slow
import { expect, test } from 'vitest';
import { noBytes, createPrng as prngOf } from '../../../src/base/index.ts';
import { formatStateDigest } from '../../../src/core/tree/index.ts';
import { claimEpoch, recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { createBackupFixture, dayMs, fullCopyNames, hourMs, incrementNames } from './fixture.ts';

const finalsIn = (store) => incrementNames(store).filter((name) => name.endsWith('-final'));
const flip = (store, name) => {
  const { bytes, storedMs } = store.objects.get(name);
  store.objects.set(name, {
    bytes: bytes.map((byte, i) => (i === 60 ? byte ^ 1 : byte)),
    storedMs,
  });
};

test('merges an hour of increments into one that restores the same states', async () => {
  const { clock, fakeCluster, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(40);
  const small = incrementNames(store);
  const prng = prngOf(5);
  const times = Array.from({ length: 20 }, () => fakeCluster.wallFrom + 700 + prng.below(23_000));
  const before = [];
  for (const wallMs of times) before.push(await restored({ kind: 'time', wallMs }));
  upkeep();
  await clock.advance(2 * hourMs);
  expect(finalsIn(store)).toHaveLength(1);
  expect(incrementNames(store)).toHaveLength(small.length + 1);
  for (const name of small) store.objects.delete(name);
  for (const [i, wallMs] of times.entries()) {
    const { state, ...found } = await restored({ kind: 'time', wallMs });
    expect(formatStateDigest(state)).toBe(formatStateDigest(before[i].state));
    expect(found).toMatchObject({ wallMs: before[i].wallMs, damageWarnings: [] });
  }
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
});

test('merges the increments around a damaged one, but not that one', async () => {
  const { clock, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(20);
  flip(store, incrementNames(store)[7]);
  upkeep();
  await clock.advance(2 * hourMs);
  expect(finalsIn(store)).toHaveLength(2);
  await expect(restored()).rejects.toThrow('checksum');
});

test('runs a test restore every day, and stores the result as a full copy if there were writes', async () => {
  const { clock, fakeCluster, store, copied, upkeep } = await createBackupFixture();
  await copied(3);
  const scheduler = upkeep();
  await clock.advance(23 * hourMs);
  expect(scheduler.verificationReport).toMatchObject({
    atMs: null,
    tookMs: null,
    failedMs: null,
    trouble: null,
  });
  await clock.advance(3 * hourMs);
  expect(fullCopyNames(store)).toHaveLength(1);
  const { atMs } = scheduler.verificationReport;
  expect(atMs).toBeGreaterThan(fakeCluster.wallFrom + dayMs);
  expect(scheduler.verificationReport).toMatchObject({
    atMs,
    tookMs: 0,
    failedMs: null,
    trouble: null,
  });
  await clock.advance(3 * dayMs);
  expect(fullCopyNames(store)).toHaveLength(1);
});

test('the backup of an idle cluster is verified every day, and a restarted node reports the time of the last verification', async () => {
  const { clock, fakeCluster, store, copied, upkeep } = await createBackupFixture();
  await copied(3);
  const scheduler = upkeep();
  await clock.advance(6 * dayMs);
  const { atMs, trouble } = scheduler.verificationReport;
  expect(fakeCluster.wallFrom + clock.now() - atMs).toBeLessThan(25 * hourMs);
  expect(trouble).toBe(null);
  scheduler.stop();
  const restarted = upkeep();
  await clock.advance(2 * 60_000);
  expect(restarted.verificationReport).toMatchObject({ atMs, trouble: null });
  const records = [...store.objects.keys()].filter((name) => name.includes('/verified/'));
  expect(records.length).toBeLessThanOrEqual(2);
});

test('damage to the backup of an idle cluster is reported and repaired', async () => {
  const { clock, fakeCluster, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(3);
  const scheduler = upkeep();
  await clock.advance(26 * hourMs);
  for (const name of store.objects.keys()) if (/\/(log|full)\//.test(name)) flip(store, name);
  await expect(restored()).rejects.toThrow('checksum');
  await clock.advance(25 * hourMs);
  expect(scheduler.verificationReport.trouble).toContain('checksum');
  expect(formatStateDigest((await restored()).state)).toBe(formatStateDigest(fakeCluster.state));
  await clock.advance(25 * hourMs);
  expect(scheduler.verificationReport.trouble).toBe(null);
});

test('reports an unrestorable backup and stores a new full copy from the node', async () => {
  const { clock, fakeCluster, store, copier, copied, upkeep, restored, busy } =
    await createBackupFixture();
  await copied(20);
  flip(store, incrementNames(store)[7]);
  const scheduler = upkeep();
  await clock.advance(27 * hourMs);
  expect(scheduler.verificationReport).toMatchObject({
    atMs: null,
    trouble: expect.stringContaining('checksum'),
  });
  expect(formatStateDigest((await restored()).state)).toBe(formatStateDigest(fakeCluster.state));
  const next = copier();
  await busy(2);
  await next.one.stop();
  await clock.advance(27 * hourMs);
  expect(scheduler.verificationReport).toMatchObject({ atMs: expect.any(Number), trouble: null });
  expect(fullCopyNames(store)).toHaveLength(2);
});

test('reports an overdue verification', async () => {
  const { clock, store, copied, upkeep } = await createBackupFixture();
  await copied(3);
  store.chooseFault = (call, name) =>
    call === 'create' && name.includes('/full/') ? 'refused' : null;
  const scheduler = upkeep();
  await clock.advance(35 * hourMs);
  expect(scheduler.verificationReport.trouble).toBe(null);
  await clock.advance(3 * hourMs);
  expect(scheduler.verificationReport.trouble).toContain('since 2026-12-01');
});

test('reports an overdue verification if every test restore is killed, as when out of memory', async () => {
  const { clock, copied, upkeep } = await createBackupFixture();
  await copied(3);
  const scheduler = upkeep({ isKilled: ({ mayWork }) => mayWork });
  await clock.advance(38 * hourMs);
  expect(scheduler.verificationReport.trouble).toContain('since 2026-12-01');
});

test('reports unreadable store metadata', async () => {
  const { clock, store, copied, upkeep } = await createBackupFixture();
  await copied(3);
  flip(
    store,
    [...store.objects.keys()].find((name) => name.endsWith('/claim')),
  );
  const scheduler = upkeep();
  await clock.advance(hourMs);
  expect(scheduler.verificationReport.trouble).toContain('/claim');
});

test('the node that uploads the backup leaves maintenance to other nodes, and runs it only if none of them does', async () => {
  const { clock, store, copied, upkeep } = await createBackupFixture();
  await copied(3);
  upkeep({ isCopying: () => true });
  await clock.advance(1.9 * hourMs);
  expect(finalsIn(store)).toEqual([]);
  await clock.advance(1.1 * hourMs);
  expect(finalsIn(store)).toHaveLength(1);
});

test('deletes a damaged merged increment instead of its parts, and merges them again', async () => {
  const { clock, fakeCluster, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(5);
  upkeep();
  await clock.advance(2 * hourMs);
  const [final] = finalsIn(store);
  flip(store, final);
  const { storedMs } = store.objects.get(final);
  await clock.advance(dayMs);
  expect(store.objects.get(final).storedMs).toBeGreaterThan(storedMs);
  expect(incrementNames(store)).toEqual([final]);
  const { state, damageWarnings } = await restored({ kind: 'revision', revision: 5 });
  expect([formatStateDigest(state), damageWarnings]).toEqual([
    formatStateDigest(fakeCluster.at(5)),
    [],
  ]);
});

test('keeps a working backup without permission to delete', async () => {
  const { clock, fakeCluster, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(5);
  store.chooseFault = (call) => (call === 'remove' ? 'refused' : null);
  const scheduler = upkeep();
  await clock.advance(9 * dayMs);
  expect(scheduler.verificationReport.trouble).toBe(null);
  expect(incrementNames(store).length).toBeGreaterThan(3);
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
});

test('stopping cancels the current maintenance run and schedules no other', async () => {
  const { clock, upkeep } = await createBackupFixture();
  let runs = 0;
  const runMaintenance = (_, signal) => {
    runs++;
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve(null)));
  };
  const scheduler = upkeep({ runMaintenance });
  await clock.advance(3 * hourMs);
  scheduler.stop();
  await clock.advance(dayMs);
  expect([runs, clock.timers]).toEqual([1, 0]);
});

test('maintenance does not modify the store after the cluster has been replaced by a restored one', async () => {
  const { clock, fakeCluster, store, backupStore, copied, upkeep } = await createBackupFixture();
  await copied(5);
  const lineage = { ...fakeCluster.lineage, epoch: 2, epochId: 'E' };
  await claimEpoch(backupStore, {
    clusterName: 'prod',
    lineage,
    index: 1000,
    revision: 1000,
    isForced: true,
    address: 'b:1',
  });
  await recordEpochOutcome(backupStore, lineage, true);
  const names = [...store.objects.keys()];
  upkeep();
  await clock.advance(4 * hourMs);
  expect([...store.objects.keys()]).toEqual(names);
});

test('prunes the full copy of an abandoned epoch after a day', async () => {
  const { clock, fakeCluster, store, backupStore, copied, upkeep } = await createBackupFixture();
  await copied(5);
  const lineage = { ...fakeCluster.lineage, epoch: 2, epochId: 'E' };
  const position = { index: 0, revision: 0, address: 'b:1', isForced: false };
  await claimEpoch(backupStore, { clusterName: 'prod', lineage, ...position });
  const origin = { wallMs: fakeCluster.wallFrom, entryHash: noBytes, isRestored: false };
  await storeFullCopy(backupStore, lineage, fakeCluster.state, origin);
  await recordEpochOutcome(backupStore, lineage, false);
  upkeep();
  await clock.advance(27 * hourMs);
  const all = fullCopyNames(store);
  expect(all).toHaveLength(1);
  expect(all[0]).toContain('/00000001-first/');
});

test('a restore continues while its increments are merged and deleted', async () => {
  const { clock, fakeCluster, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(20);
  const parts = incrementNames(store);
  upkeep();
  await clock.advance(2 * hourMs);
  const [final] = finalsIn(store);
  const merged = store.objects.get(final);
  store.objects.delete(final);
  store.chooseFault = (call, name) => {
    if (call === 'read' && name === parts[9]) {
      store.objects.set(final, merged);
      for (const part of parts) store.objects.delete(part);
    }
    return null;
  };
  const { state, damageWarnings } = await restored();
  expect([formatStateDigest(state), damageWarnings]).toEqual([
    formatStateDigest(fakeCluster.state),
    [],
  ]);
});

test('does not rely on a full copy that the store corrupted', async () => {
  const { clock, fakeCluster, store, copied, upkeep, restored } = await createBackupFixture();
  await copied(5);
  const { create } = store;
  let isBroken = true;
  store.create = async (name, bytes) => {
    await create(name, bytes);
    if (isBroken && name.endsWith('/000000')) flip(store, name);
  };
  upkeep();
  await clock.advance(26 * hourMs);
  expect(fullCopyNames(store)).toHaveLength(1);
  isBroken = false;
  await clock.advance(20 * dayMs);
  const { state } = await restored();
  expect(formatStateDigest(state)).toBe(formatStateDigest(fakeCluster.state));
});
