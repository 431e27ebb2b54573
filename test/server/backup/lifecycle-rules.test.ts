// A bucket's lifecycle rules delete or archive the oldest objects: the store's marker object, the
// epoch claims and earlier epochs.
import { describe, expect, test } from 'vitest';
import { ClusterError, limits, utf8 } from '../../../src/base/index.ts';
import { formatStateDigest } from '../../../src/core/tree/index.ts';
import { claimEpoch, recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import {
  checkNoData,
  checkStore,
  findCluster,
  initStore,
  listClusters,
  parseBackupKey,
  restoreCluster,
} from '../../../src/server/backup/index.ts';
import { createSearch } from '../lifecycle/restore/search-support.ts';
import { createBackupFixture, firstFrom, incrementNames } from './fixture.ts';

const origin = { wallMs: 1, entryHash: new Uint8Array(), isRestored: true };
const keyWith = (letter) => parseBackupKey(utf8(`${letter.repeat(43)}=`), 'key');

async function backedUp(options = {}) {
  const staged = await createBackupFixture(options);
  const { clock, fakeCluster, store, backupStore } = staged;
  await staged.copied(3);
  const settled = async (promise) => {
    promise.catch(() => {});
    await clock.advance(5000);
    return promise;
  };
  const newest = async (using = backupStore) =>
    (await settled(restoreCluster({ ...using, clock }, 'prod', { kind: 'newest' }))).restored;
  const expire = (pattern) => {
    for (const name of store.objects.keys()) if (pattern.test(name)) store.objects.delete(name);
  };
  const archive = (pattern) => {
    store.chooseFault = (call, name) => {
      if (call !== 'read' || !pattern.test(name) || !store.objects.has(name)) return null;
      throw new ClusterError('ERR_STORE_REFUSED', 'cold storage', { cause: { isArchived: true } });
    };
  };
  /** Does what `doozerd restore --replace` does. */
  const replace = async (epochId, found = undefined) => {
    const from = found ?? (await newest());
    let keys = null;
    const first = (succession) => {
      keys = succession.keySpaces;
      return firstFrom(from.state)(succession);
    };
    const cluster = await findCluster(backupStore, 'prod');
    const state = await settled(staged.beginEpoch(cluster, { epochId }, from, first));
    return { state, keys };
  };
  /** Returns an empty node's decision. `null` means that it bootstraps an empty cluster. */
  const look = (clusterName = 'prod') =>
    settled(createSearch({ clock, backupStore }, { clusterName, restoreWaitMs: 1000 }).restore());
  const addFull = (state = fakeCluster.state) =>
    storeFullCopy(backupStore, state.lineage, state, origin);
  return { ...staged, newest, expire, archive, replace, look, addFull };
}

describe('after objects expired', () => {
  test.each([
    ['the claim', /claim$/],
    ['the outcome', /outcome$/],
    ['the marker, the claim and the outcome', /^doozer-backup$|\/epochs\//],
    ['everything but a full copy', /^doozer-backup$|\/epochs\/|\/log\//],
  ])('a backup without %s is listed and restored', async (what, pattern) => {
    const { fakeCluster, backupStore, expire, newest, look, addFull } = await backedUp();
    if (what.includes('full')) await addFull();
    expire(pattern);
    expect(await listClusters(backupStore)).toMatchObject([
      {
        clusterName: 'prod',
        epochs: [{ state: 'begun', claim: { lineage: fakeCluster.lineage } }],
      },
    ]);
    expect(formatStateDigest((await newest()).state)).toBe(formatStateDigest(fakeCluster.state));
    await initStore(backupStore, true);
    expect(await look('other')).toBe(null);
    const { files, lineage } = await look();
    expect(lineage.epoch).toBe(2);
    expect(files.get('/f/8').body).toEqual(fakeCluster.state.files.get('/f/8').body);
  });

  test("an empty node waits while the store's marker object is missing, and reports that the store has backups", async () => {
    const { expire, look } = await backedUp();
    expire(/^doozer-backup$/);
    expect(await look()).toMatchObject({
      kind: 'wait',
      reason: expect.stringMatching(/contains backups .* expiry rule .*doozer backup init/),
    });
  });

  test('an empty node does not bootstrap a new cluster while the store has data that cannot be restored', async () => {
    const { store, backupStore, expire, look } = await backedUp();
    store.objects.delete(incrementNames(store)[0]);
    expect(await look()).toMatchObject({ kind: 'wait' });
    expire(/\/epochs\//);
    expect(await listClusters(backupStore)).toMatchObject([{ clusterName: '' }]);
    expect(await look()).toMatchObject({
      kind: 'wait',
      reason: expect.stringContaining('may belong to "prod" but cannot be restored'),
    });
    expire(/\/log\//);
    await checkNoData(backupStore, 'prod');
    expect(await look()).toBe(null);
  });

  test('the latest epoch that ran is restored, and the next one starts beyond it', async () => {
    const { expire, newest, replace, addFull } = await backedUp();
    const second = (await replace('E2')).state;
    await addFull(second);
    expire(/\/epochs\//);
    expect((await newest()).state.lineage).toEqual(second.lineage);
    const third = (await replace('E3')).state;
    expect(third.lineage.epoch).toBe(3);
    expect(third.revision).toBeGreaterThanOrEqual(second.revision + limits.epochJump);
  });

  test('the full copy of an interrupted restore does not hide later writes', async () => {
    const { fakeCluster, backupStore, copied, expire, newest } = await backedUp();
    const lineage = { ...fakeCluster.lineage, epoch: 2, epochId: 'E' };
    const claim = { clusterName: 'prod', lineage, index: 0, revision: 0, address: 'b:1' };
    await claimEpoch(backupStore, { ...claim, isForced: false });
    await storeFullCopy(backupStore, lineage, fakeCluster.state, { ...origin, isRestored: false });
    await recordEpochOutcome(backupStore, lineage, false);
    await copied(2);
    expire(/\/epochs\//);
    expect(formatStateDigest((await newest()).state)).toBe(formatStateDigest(fakeCluster.state));
  });

  test('only the key that encrypted the data can read the store and initialise it again', async () => {
    const { store, backupStore, expire, newest } = await backedUp({ key: keyWith('A') });
    expire(/^doozer-backup$|\/epochs\//);
    for (const [key, message] of [
      [null, 'no key was given'],
      [keyWith('B'), 'does not decrypt'],
    ]) {
      await expect(initStore({ store, key }, true)).rejects.toThrow(message);
      await expect(newest({ store, key })).rejects.toThrow(message);
    }
    await expect(checkStore(backupStore)).rejects.toThrow('init --backup-key FILE');
    await newest();
    await initStore(backupStore, true);
  });
});

describe('in cold storage', () => {
  test.each([
    ['its data', /00000001-first/],
    ['its data and all claims', /00000001-first|\/epochs\/0000000[12]/],
  ])(
    'a restore can replace the cluster although an earlier epoch has %s archived',
    async (_, pattern) => {
      const { archive, replace, addFull } = await backedUp();
      await addFull();
      const second = (await replace('E2')).state;
      await addFull(second);
      archive(pattern);
      const { state, keys } = await replace('E3');
      expect(state.lineage.epoch).toBe(3);
      expect(state.revision).toBeGreaterThanOrEqual(second.revision + limits.epochJump);
      expect(keys).toHaveLength(1);
    },
  );

  test('a restore cannot replace the cluster if its latest epoch is archived, because revisions could repeat', async () => {
    const { archive, newest, replace, look } = await backedUp();
    const first = await newest();
    await replace('E2');
    archive(/00000002-E2/);
    await expect(replace('E3', first)).rejects.toThrow('cold storage');
    expect(await look()).toMatchObject({ kind: 'wait' });
  });
});

describe('a gap after the latest full copy', () => {
  async function withGap() {
    const fixture = await backedUp();
    const { addFull, copied, store } = fixture;
    await addFull();
    const { length } = incrementNames(store);
    await copied(6);
    store.objects.delete(incrementNames(store)[length + 1]);
    await expect(fixture.newest()).rejects.toThrow('is missing');
    return fixture;
  }

  test.each([false, true])(
    'is reported until a copier has filled it (compacted: %s)',
    async (isCompacted) => {
      const { clock, copier, fakeCluster, newest, store } = await withGap();
      if (isCompacted) fakeCluster.compacted = fakeCluster.index;
      store.chooseFault = (call) =>
        call === 'create' ? new Promise((resolve) => clock.after(500, resolve)) : null;
      const { one } = copier();
      await clock.advance(100);
      expect(one.report().trouble).toContain('has lost objects');
      await clock.advance(8000);
      expect(one.report()).toMatchObject({ state: 'copying', trouble: null });
      expect((await newest()).lastEntry.index).toBe(fakeCluster.index);
    },
  );

  test('is reported and repaired by the next maintenance run', async () => {
    const { clock, fakeCluster, newest, upkeep } = await withGap();
    const scheduler = upkeep();
    await clock.advance(limits.backupFirstCheckMs + limits.backupMaintenanceMs);
    expect(scheduler.verificationReport.trouble).toContain('is missing');
    expect((await newest()).lastEntry.index).toBe(fakeCluster.index);
  });
});

test.each([/\/log\/0{15}1-/, /\/log\/0{15}1-|\/000000$/])(
  'a running copier replaces the expired objects %s',
  async (pattern) => {
    const { addFull, busy, clock, copier, expire, fakeCluster, newest } = await backedUp();
    if (pattern.test('/000000')) await addFull();
    copier();
    await busy(3);
    expire(pattern);
    await clock.advance(limits.backupStoreCheckMs + 2000);
    expect((await newest()).lastEntry.index).toBe(fakeCluster.index);
  },
);
