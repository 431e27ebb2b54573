import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { ClusterError, noBytes } from '../../../src/base/index.ts';
import { encodeSnapshot, SnapshotValueScanner } from '../../../src/core/tree/index.ts';
import { listIncrements } from '../../../src/server/backup/catalogue.ts';
import { claimEpoch, recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { createValueSearch, parseBackupKey } from '../../../src/server/backup/index.ts';
import { mergeIncrements } from '../../../src/server/backup/merge.ts';
import { createBackupFinder } from '../../../src/server/lifecycle/restore/backup-values.ts';
import { computeChecksum } from '../../../src/server/values/index.ts';
import { Driver } from '../../core/tree/driver.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { createBackupFixture, dayMs, fullCopyNames, incrementNames } from './fixture.ts';

const createValue = () => new Uint8Array(randomBytes(300));

/** Writes a file, and an etcd key that is then replaced. */
async function createFixture() {
  const fixture = await createBackupFixture({ key: parseBackupKey(randomBytes(32), 'key') });
  const { backupStore, fakeCluster } = fixture;
  const act = (action) => fakeCluster.write({ kind: 'etcd', action });
  const values = [createValue(), createValue(), createValue()];
  act({ kind: 'enable', historyBytesMax: 1e6 });
  act({ kind: 'grant', id: 7n, ttlSeconds: 60 });
  fakeCluster.set('/file', values[0]);
  for (const value of values.slice(1)) {
    const put = { kind: 'put', key: 'k', value, lease: 7n };
    act({ kind: 'txn', compares: [], success: [put], failure: [] });
  }
  const search = createValueSearch({ ...backupStore, logger: silentLogger });
  const find = async (bodies, signal = new AbortController().signal) => {
    const found = bodies.map(() => []);
    await createBackupFinder(search, () => fakeCluster.lineage)(
      bodies.map((body) => ({ length: body.length, checksum: computeChecksum(body) })),
      async (position, body) => void found[position].push(body),
      signal,
    );
    return found;
  };
  const storeFull = () =>
    storeFullCopy(backupStore, fakeCluster.lineage, fakeCluster.state, {
      wallMs: 1,
      entryHash: noBytes,
      isRestored: false,
    });
  return { ...fixture, values, all: values.map((value) => [value]), find, storeFull };
}

test.each(['log', 'full copy', 'log and full copy'])(
  'offers live and replaced values once from the %s',
  async (source) => {
    const { all, copied, find, storeFull, values } = await createFixture();
    if (source.includes('log')) await copied(2);
    if (source.includes('full')) await storeFull();
    expect(await find([...values, createValue(), values[0]])).toEqual([...all, [], all[0]]);
  },
);

test('scans snapshots of every format, split at any byte', async () => {
  const { fakeCluster, values } = await createFixture();
  const scan = (state) => {
    const scanner = new SnapshotValueScanner();
    return [...Buffer.concat([...encodeSnapshot(state)])].flatMap((byte) => [
      ...scanner.scan(Uint8Array.of(byte)),
    ]);
  };
  expect(scan(fakeCluster.state)).toEqual(expect.arrayContaining(values));
  for (const behaviourVersion of [2, 3, 4]) {
    const old = new Driver();
    old.found({}, { valueBytesMax: 2 ** 20 }, behaviourVersion);
    old.set('/file', values[0]);
    expect(scan(old.state)).toContainEqual(values[0]);
  }
});

test('offers both of two values with the same checksum', async () => {
  const { copied, fakeCluster, find } = await createFixture();
  for (const body of ['plumless', 'buckeroo']) fakeCluster.set('/file', body);
  await copied(2);
  expect((await find([Buffer.from('plumless')]))[0]).toHaveLength(2);
});

test('continues after a damaged object, and after a concurrent merge', async () => {
  const { all, backupStore, copied, fakeCluster, find, store, storeFull, values } =
    await createFixture();
  await copied(4);
  const chunk = `${await storeFull()}/000000`;
  store.objects.get(chunk).bytes[60] ^= 1;
  const { read } = store;
  store.read = async (name) => {
    if (name !== chunk) return read(name);
    const parts = incrementNames(store);
    await mergeIncrements(
      backupStore,
      fakeCluster.lineage,
      await listIncrements(store, fakeCluster.lineage),
    );
    await store.remove(parts);
    return read(name);
  };
  expect(await find(values)).toEqual(all);
});

test('rejects if it is cancelled, or the store is unreachable or not mounted', async () => {
  const { copied, find, store, values } = await createFixture();
  await copied(2);
  await expect(find(values, AbortSignal.abort())).rejects.toThrow('cancelled');
  const { read } = store;
  store.read = (name) =>
    name.includes('/log/')
      ? Promise.reject(new ClusterError('ERR_STORE_UNREACHABLE', 'down'))
      : read(name);
  await expect(find(values)).rejects.toThrow('down');
  store.objects.clear();
  await expect(find(values)).rejects.toThrow('is mounted');
});

const failToRead = () => Promise.reject(new ClusterError('ERR_DISK_CORRUPT', 'a value is damaged'));

test.each(['a gap in the log', 'a new epoch'])(
  'retains the last good data while the full copy after %s fails @slow',
  async (cause) => {
    const { all, backupStore, clock, copied, fakeCluster, find, upkeep, values } =
      await createFixture();
    await copied(4);
    const { lineage } = fakeCluster;
    fakeCluster.set('/later');
    fakeCluster.compacted = fakeCluster.index;
    if (cause === 'a new epoch') {
      fakeCluster.lineage = { ...lineage, epoch: 2, epochId: 'E' };
      await claimEpoch(backupStore, {
        clusterName: 'prod',
        lineage: fakeCluster.lineage,
        index: 0,
        revision: 0,
        address: 'a:1',
        isForced: true,
      });
      await recordEpochOutcome(backupStore, fakeCluster.lineage, true);
    }
    upkeep();
    await clock.advance(33 * dayMs);
    expect(await find(values)).toEqual(all);
  },
);

test("stores the full copy as soon as the node's snapshot is readable again", async () => {
  const { clock, copier, fakeCluster, restored, store } = await createFixture();
  fakeCluster.compacted = fakeCluster.index;
  const node = { ...fakeCluster.node(), state: failToRead };
  const { one } = copier(node);
  await clock.advance(60_000);
  expect([one.report().trouble, fullCopyNames(store)]).toEqual(['a value is damaged', []]);
  node.state = fakeCluster.node().state;
  await clock.advance(32_000);
  expect(one.report()).toMatchObject({ state: 'copying', trouble: null });
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
});
