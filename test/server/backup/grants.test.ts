// A new epoch from a data directory, which may be a disk image, meets the cluster's store.
import { describe, expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { keySpaceFile } from '../../../src/core/paths/index.ts';
import { parseKeySpace } from '../../../src/core/tree/index.ts';
import { decodeEntry } from '../../../src/protocol/index.ts';
import { recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import { claimAfter } from '../../../src/server/backup/history/grants.ts';
import {
  addNote,
  findCluster,
  findEpoch,
  findOpenNote,
  readKnownEpochs,
  restoreCluster,
} from '../../../src/server/backup/index.ts';
import { FakeLogCluster } from './fake-log-cluster.ts';
import { createBackupFixture } from './fixture.ts';

/** Production is running, and has copied everything. */
async function withProduction() {
  const fixture = await createBackupFixture();
  const { backupStore, clock, fakeCluster: production } = fixture;
  const { clusterId } = production.lineage;
  const running = fixture.copier().one;
  await fixture.busy(2);
  const stored = () => findCluster(backupStore, 'prod');
  /** Starts a node whose log ended at `lastIndex` before `doozerd new-epoch` ran without the store. */
  const startEpoch = async (lastIndex, epoch = 2) => {
    const cluster = new FakeLogCluster(clock, 'C', epoch);
    cluster.epochStart = lastIndex + (epoch - 1) * limits.epochJump;
    const { one } = fixture.copier(cluster.node(), { address: 'b:1' });
    await clock.advance(10_000);
    return one;
  };
  /** Runs the store's part of `doozerd new-epoch --backup` on the directory of `image`. */
  const newEpoch = async (image, options, meanwhile = () => clock.advance(10_000)) => {
    const log = {
      snapshot: { index: 0, term: 0 },
      entries: image.entries.map((bytes) => decodeEntry(bytes)),
      startIndex: 0,
    };
    const done = readKnownEpochs({ ...backupStore, clock }, image.lineage, log, options).then(
      (known) => {
        const lineage = { clusterId, epoch: known.epoch + 1, epochId: 'E' };
        return known.claimNextEpoch({ address: 'b:1', clusterName: 'prod', lineage });
      },
    );
    done.catch(() => {});
    await meanwhile();
    return done;
  };
  return {
    ...fixture,
    production,
    running,
    startEpoch,
    newEpoch,
    note: async () => findOpenNote((await stored()).epochs),
    writeNote: (kind) =>
      addNote(backupStore, kind, { clusterId, epoch: 2, clusterName: 'prod', address: '' }),
    latestEpoch: async () =>
      (await findEpoch(backupStore, await stored(), { kind: 'newest' })).claim.lineage.epoch,
  };
}

const refused = (reason) => ({
  state: 'failing',
  successor: null,
  conflict: { kind: 'diverged' },
  trouble: expect.stringMatching(new RegExp(`${reason}.*--force --yes DIR.*--copy --yes DIR`)),
});

describe.each([2, 4])('epoch %i, which the store has not granted', (epoch) => {
  test('does not supersede a quiet cluster, even after that has stopped', async () => {
    const { clock, latestEpoch, production, running, startEpoch } = await withProduction();
    const image = await startEpoch(production.index, epoch);
    expect(running.report()).toMatchObject({ state: 'copying', conflict: { kind: 'stored' } });
    await running.stop();
    await clock.advance(2 * limits.backupRetryMsMax);
    expect([image.report(), await latestEpoch()]).toMatchObject([refused('has objected'), 1]);
  });

  test('does not follow a stopped cluster whose last write it lacks', async () => {
    const { latestEpoch, note, production, running, startEpoch } = await withProduction();
    await running.stop();
    const image = await startEpoch(production.index - 1, epoch);
    expect(image.report()).toMatchObject(refused('later writes of epoch 1'));
    expect([await latestEpoch(), await note()]).toEqual([1, 'fork']);
  });

  test('follows a stopped cluster whose writes it has, which then finds its successor', async () => {
    const { clock, copier, latestEpoch, production, running, startEpoch } = await withProduction();
    await running.stop();
    const survivor = await startEpoch(production.index, epoch);
    const old = copier().one;
    await clock.advance(2000);
    expect(survivor.report()).toMatchObject({ state: 'copying', conflict: null });
    expect([await latestEpoch(), old.report().successor.epoch]).toEqual([epoch, epoch]);
  });

  test('starts the backup in an emptied store', async () => {
    const { latestEpoch, running, startEpoch, store } = await withProduction();
    await running.stop();
    for (const name of store.objects.keys()) if (name.includes('/')) store.objects.delete(name);
    await startEpoch(1, epoch);
    expect(await latestEpoch()).toBe(epoch);
  });
});

test.each([
  ['confirmed', 'diverged', 'fork'],
  ['retired', 'retired', 'retired'],
])('an epoch whose number a "%s" note has taken is refused', async (written, kind, open) => {
  const { note, production, running, startEpoch, writeNote } = await withProduction();
  await running.stop();
  await writeNote(written);
  const image = await startEpoch(production.index);
  expect([image.report().conflict.kind, await note()]).toEqual([kind, open]);
});

test.each([
  ['has', 5, null],
  ['has not', 0, 'fork'],
])(
  "a follower's store has later writes, and the leader's %s accepted the epoch",
  async (_, storedIndex, open) => {
    const { clock, copier, note, production, running } = await withProduction();
    await running.stop();
    const cluster = new FakeLogCluster(clock, 'C', 2);
    cluster.epochStart = production.index - 1 + limits.epochJump;
    const { one } = copier(cluster.node({ leads: false }));
    await clock.advance(5000);
    one.onPeerProgress({ lineage: cluster.lineage, address: 'b:1', storedIndex, active: null });
    await clock.advance(20_000);
    expect([one.report().state, await note()]).toEqual([open ? 'failing' : 'copying', open]);
  },
);

describe('new-epoch with the store', () => {
  test('fails if a running cluster objects, unless its members have no quorum', async () => {
    const { newEpoch, production, running } = await withProduction();
    await expect(newEpoch(production)).rejects.toThrow(/has objected.*--copy.*--force --yes DIR/);
    expect(running.report()).toMatchObject({ state: 'copying', conflict: null });
    await newEpoch(production, { hasTolerableMembers: () => true });
  });

  test.each([
    [false, { state: 'copying' }],
    [true, refused('has objected')],
  ])('starts its epoch unless the old cluster returns first: %s', async (returns, report) => {
    const { clock, copier, newEpoch, production, running, startEpoch } = await withProduction();
    await running.stop();
    await newEpoch(production);
    if (returns) copier();
    await clock.advance(1000);
    expect((await startEpoch(production.index)).report()).toMatchObject(report);
  });

  test('rejects a directory with an older or another history', async () => {
    const { busy, newEpoch, production, running } = await withProduction();
    const image = production.clone();
    await busy(2);
    await running.stop();
    await expect(newEpoch(image)).rejects.toThrow('but the backup ends at index');
    while (image.index <= production.index) image.set('/staging');
    await expect(newEpoch(image)).rejects.toThrow('another history');
  });

  test('goes back from a successor only once that has stopped', async () => {
    const { newEpoch, production, running, startEpoch } = await withProduction();
    await running.stop();
    const successor = await startEpoch(production.index);
    await expect(newEpoch(production)).rejects.toThrow('has objected');
    await successor.stop();
    expect((await newEpoch(production)).keySpaces).toHaveLength(2);
  });

  test('with --force supersedes a running cluster, and finds the last keys that it issued', async () => {
    const { clock, newEpoch, production, running } = await withProduction();
    const image = production.clone();
    const path = keySpaceFile('s');
    const take = () =>
      production.write({
        kind: 'takeKeys',
        space: 's',
        form: 'short',
        count: 10,
        random: 5,
        start: null,
        skip: null,
        begin: null,
      });
    const getNext = ({ files }) => parseKeySpace(files.get(path).body).next;
    take();
    await clock.advance(600);
    const nextBefore = getNext(production.state);
    const { keySpaces } = await newEpoch(image, { isForced: true }, async () => {
      for (let i = 0; i < 60; i++) {
        take();
        await clock.advance(100);
      }
    });
    const { progress, successor } = running.report();
    expect(successor.epoch).toBe(2);
    expect(getNext(keySpaces[0])).toBe(getNext(production.states[progress.storedIndex]));
    expect(getNext(keySpaces[0])).toBeGreaterThan(nextBefore);
  });
});

describe.each([
  ['and the note', /epochs\/00000002\/(?!claim)|epochs\/00000003\//],
  ['after which the note is written again', /epochs\/00000002\/(?!claim)/],
])('a rollback of the store erases the objection, %s', (_, erased) => {
  test.each([0, 750, 1500, 2250])('the epoch stays refused (after %i ms)', async (ms) => {
    const { clock, fakeCluster, latestEpoch, running, startEpoch, store } = await withProduction();
    const copy = await startEpoch(fakeCluster.index);
    await copy.stop();
    await clock.advance(ms);
    for (const name of store.objects.keys()) if (erased.test(name)) store.objects.delete(name);
    const restarted = await startEpoch(fakeCluster.index);
    expect([await latestEpoch(), running.report().successor]).toEqual([1, null]);
    expect(restarted.report().conflict).toMatchObject({ kind: 'diverged' });
  });
});

test('an epoch stays refused if a rollback of the store erases the objection just after it was read', async () => {
  const { backupStore, clock, fakeCluster, running, startEpoch, store } = await withProduction();
  await (await startEpoch(fakeCluster.index)).stop();
  await running.stop();
  const { epochs } = await findCluster(backupStore, 'prod');
  const read = async (name) => {
    const bytes = await backupStore.store.read(name);
    if (name.endsWith('/00000002/outcome')) store.objects.delete(name);
    return bytes;
  };
  const deps = { ...backupStore, clock, store: { ...backupStore.store, read } };
  expect(await claimAfter(deps, epochs.slice(0, 1), epochs[1].claim)).toContain('has objected');
});

test('an epoch is refused if a rollback of the store erases its claim and the objection', async () => {
  const { clock, fakeCluster, startEpoch, store } = await withProduction();
  clock.after(2500, () => {
    for (const name of store.objects.keys())
      if (name.includes('/epochs/00000002/')) store.objects.delete(name);
  });
  const copy = await startEpoch(fakeCluster.index);
  expect(copy.report().conflict).toMatchObject({ kind: 'diverged' });
});

test('a copier notices that its epoch was refused after a rollback had erased the acceptance', async () => {
  const { backupStore, clock, fakeCluster, running, startEpoch, store } = await withProduction();
  await running.stop();
  const copy = await startEpoch(fakeCluster.index);
  expect(copy.report()).toMatchObject({ state: 'copying', conflict: null });
  const { lineage } = copy.report().progress;
  for (const name of store.objects.keys())
    if (name.endsWith('/00000002/outcome')) store.objects.delete(name);
  await recordEpochOutcome(backupStore, lineage, false);
  await addNote(backupStore, 'fork', { ...lineage, epoch: 3, clusterName: 'prod', address: '' });
  await clock.advance(10_000);
  expect(copy.report().conflict).toMatchObject({ kind: 'diverged' });
});

test('a cluster stays superseded if a rollback of the store erases its successor', async () => {
  const { clock, fakeCluster, newEpoch, running, startEpoch, store } = await withProduction();
  const kept = new Set(store.objects.keys());
  await newEpoch(fakeCluster.clone(), { isForced: true });
  expect(running.report().successor).toMatchObject({ epoch: 2 });
  for (const name of store.objects.keys()) if (!kept.has(name)) store.objects.delete(name);
  await clock.advance(120_000);
  expect(running.report()).toMatchObject({ state: 'stopped', successor: { epoch: 2 } });
  expect(running.report().successor.why).toMatch(/the store has lost.*new-epoch --copy/);
  // The successor registers again without an objection.
  expect((await startEpoch(fakeCluster.index)).report()).toMatchObject({ state: 'copying' });
  await clock.advance(limits.backupRetryMsMax);
  expect(running.report().successor.why).toContain('--force');
});

test('the command that keeps a superseded cluster fails once the store has lost the successor', async () => {
  const { fakeCluster, newEpoch, running, store } = await withProduction();
  const kept = new Set(store.objects.keys());
  await newEpoch(fakeCluster.clone(), { isForced: true });
  const advice = /--after-epoch (\d+) --force/.exec(running.report().successor.why);
  const options = { isForced: true, afterEpoch: Number(advice[1]) };
  await newEpoch(fakeCluster.clone(), options);
  for (const name of store.objects.keys()) if (!kept.has(name)) store.objects.delete(name);
  await expect(newEpoch(fakeCluster.clone(), options)).rejects.toThrow(
    /lacks the successor's epoch 2.*on one run `doozerd new-epoch --copy.*others with empty data/,
  );
  expect(new Set(store.objects.keys())).toEqual(kept);
});

test('a superseded cluster names its latest successor', async () => {
  const { clock, fakeCluster, newEpoch, running } = await withProduction();
  await newEpoch(fakeCluster.clone(), { isForced: true });
  await newEpoch(fakeCluster.clone(), { isForced: true });
  await clock.advance(limits.backupRetryMsMax);
  expect(running.report().successor).toMatchObject({ epoch: 3 });
});

test('a restore does not offer a cluster of which the store has no data', async () => {
  const { backupStore, clock, running, store } = await withProduction();
  await running.stop();
  for (const name of store.objects.keys())
    if (/\/(log|full)\//.test(name)) store.objects.delete(name);
  await expect(
    restoreCluster({ ...backupStore, clock }, 'prod', { kind: 'newest' }),
  ).rejects.toThrow('memory contains nothing for cluster "prod"; start the nodes with --backup');
});
