import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { claimEpoch, recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import {
  findCluster,
  listClusters,
  restoreCluster,
  startNextEpochUnattended,
} from '../../../src/server/backup/index.ts';
import { idOf } from '../../support/cluster.ts';
import { FakeLogCluster } from './fake-log-cluster.ts';
import { createBackupFixture, firstFrom, fullCopyNames } from './fixture.ts';

test("a running cluster rejects another node's claim to the next epoch, unless the claim is forced", async () => {
  const { clock, backupStore, copier, beginEpoch, busy } = await createBackupFixture();
  const { one, reports } = copier();
  await busy(3);
  const cluster = await findCluster(backupStore, 'prod');
  const replace = async (isForced, epochId) => {
    const done = beginEpoch(cluster, { epochId, isForced });
    await clock.advance(10_000);
    return done;
  };
  await expect(replace(false, 'E2')).rejects.toThrow('it is still running');
  await busy(2);
  expect(reports.at(-1)).toMatchObject({ state: 'copying', successor: null });
  const [{ epochs }] = await listClusters(backupStore);
  expect(epochs.map(({ state }) => state)).toEqual(['begun', 'given up']);
  cluster.epochs.push(...epochs.slice(1));
  await replace(true, 'E3');
  await clock.advance(1000);
  expect(reports.at(-1)).toMatchObject({ successor: { epoch: 3, address: 'b:1' } });
  // The node can stop at once, because there is nothing more to copy.
  const flushed = one.flush();
  await clock.advance(0);
  await flushed;
});

/** Claims and abandons `count` epochs after the first. */
async function giveUpEpochs(backupStore, { clusterId }, count) {
  const position = { index: 0, revision: 0, address: 'b:1', isForced: false };
  for (let epoch = 2; epoch < 2 + count; epoch++) {
    const lineage = { clusterId, epoch, epochId: 'E' };
    await claimEpoch(backupStore, { clusterName: 'prod', lineage, ...position });
    await recordEpochOutcome(backupStore, lineage, false);
  }
}

test('a running cluster rejects a claim to the next epoch in time, however many claims were abandoned before', async () => {
  const { clock, fakeCluster, store, backupStore, copier, beginEpoch, busy } =
    await createBackupFixture();
  const { reports } = copier();
  await busy(1);
  await giveUpEpochs(backupStore, fakeCluster.lineage, 300);
  const cluster = await findCluster(backupStore, 'prod');
  store.chooseFault = async (call) => {
    if (call === 'read') await new Promise((resolve) => clock.after(20, resolve));
    return null;
  };
  await clock.advance(20_000);
  const done = beginEpoch(cluster, { epochId: 'F' });
  await clock.advance(20_000);
  await expect(done).rejects.toThrow('it is still running');
  expect(reports.at(-1)).toMatchObject({ successor: null });
  expect(fullCopyNames(store)).toEqual([]);
});

test('a copier rejects a claim to the next epoch in time right after it starts with many abandoned epochs, and with a long backup interval @slow', async () => {
  const { clock, fakeCluster, store, backupStore, copier, copied, beginEpoch } =
    await createBackupFixture();
  await copied(1);
  await giveUpEpochs(backupStore, fakeCluster.lineage, 1000);
  const slow = async (call) => {
    if (call === 'read') await new Promise((resolve) => clock.after(20, resolve));
    return null;
  };
  copier(undefined, { uploadIntervalMs: 600_000 });
  for (const epochId of ['F', 'G']) {
    const cluster = await findCluster(backupStore, 'prod');
    store.chooseFault = slow;
    const done = beginEpoch(cluster, { epochId });
    await clock.advance(10_000);
    await expect(done).rejects.toThrow('it is still running');
    store.chooseFault = async () => null;
    await clock.advance(100_000);
  }
});

test('only a node at the same address can immediately take over the epoch claim of a restore that was killed', async () => {
  const { clock, backupStore, copied, beginEpoch } = await createBackupFixture();
  await copied(3);
  const begin = async (epochId, address) =>
    beginEpoch(await findCluster(backupStore, 'prod'), { epochId, address });
  const killed = begin('E2', 'b:1');
  killed.catch(() => {});
  await clock.advance(100);
  await expect(begin('E3', 'c:1')).rejects.toThrow('being restored');
  const again = begin('E3', 'b:1');
  await clock.advance(10_000);
  await again;
  await expect(killed).rejects.toThrow();
  const [{ epochs }] = await listClusters(backupStore);
  expect(epochs.map(({ state }) => state)).toEqual(['begun', 'given up', 'begun']);
});

test('a new epoch starts beyond all earlier ones, whichever state it restores', async () => {
  const { clock, fakeCluster, backupStore, copied, beginEpoch } = await createBackupFixture();
  await copied(3);
  const claims = [];
  const begin = async (epochId, state, revision) => {
    const cluster = await findCluster(backupStore, 'prod');
    const done = beginEpoch(cluster, { epochId, isForced: true }, { state }, ({ claim }) => {
      claims.push(claim);
      return { ...fakeCluster.state, revision };
    });
    await clock.advance(10_000);
    await done;
  };
  await begin('E2', fakeCluster.state, 5_000_000_000);
  await begin('E3', fakeCluster.states[3], 7_000_000_000);
  expect(claims[0].revision).toBe(fakeCluster.state.revision);
  expect(claims[1]).toMatchObject({ revision: 5_000_000_000, index: fakeCluster.index });
});

test('after a cluster is rolled back, the states that followed the rollback point can still be restored', async () => {
  const { clock, fakeCluster, backupStore, copied, beginEpoch, restored } =
    await createBackupFixture();
  await copied(10);
  const early = await restored({ kind: 'revision', revision: 9 });
  await clock.advance(60_000);
  const cluster = await findCluster(backupStore, 'prod');
  const begun = beginEpoch(
    cluster,
    { epochId: 'E2', isForced: true },
    early,
    firstFrom(early.state),
  );
  await clock.quiet();
  const next = await begun;
  const revisionAt = async (wanted) => {
    const done = restoreCluster({ ...backupStore, clock }, 'prod', wanted);
    done.catch(() => {});
    await clock.quiet();
    return (await done).restored.state.revision;
  };
  const wallMs = fakeCluster.wallFrom + 30_000;
  expect(await revisionAt({ kind: 'time', wallMs })).toBe(fakeCluster.state.revision);
  expect(await revisionAt({ kind: 'revision', revision: 15 })).toBe(15);
  expect(await revisionAt({ kind: 'revision', revision: next.revision })).toBe(next.revision);
  expect(await revisionAt({ kind: 'newest' })).toBe(next.revision);
});

test('finds the epoch of a revision even if epochs were started without the store', async () => {
  const { clock, backupStore, copier } = await createBackupFixture();
  const revisions = [];
  for (const epoch of [1, 2, 3]) {
    const fakeCluster = new FakeLogCluster(clock, 'C', epoch);
    for (let i = 0; i < 5; i++) fakeCluster.set(`/${i}`);
    // Like any new epoch, the log starts with a snapshot.
    if (epoch > 1) {
      fakeCluster.compacted = fakeCluster.index;
      fakeCluster.states.splice(-1, 1, {
        ...fakeCluster.state,
        revision: epoch * limits.epochJump,
        lastEvent: { ...fakeCluster.state.lastEvent, kind: 'nop', path: '/' },
      });
    }
    const { one } = copier(fakeCluster.node());
    await clock.advance(limits.backupObjectionWaitMs + 1000);
    fakeCluster.set('/last', `${epoch}`);
    await clock.advance(1000);
    await one.stop();
    revisions.push(fakeCluster.state.revision);
  }
  for (const revision of revisions) {
    const done = restoreCluster({ ...backupStore, clock }, 'prod', { kind: 'revision', revision });
    done.catch(() => {});
    await clock.quiet();
    expect((await done).restored.state.revision).toBe(revision);
  }
});

test('an automatic restore starts again if the store shows later writes after its wait', async () => {
  const { backupStore, busy, clock, copier, restored } = await createBackupFixture();
  const { one } = copier();
  await busy(2);
  const early = await restored();
  await busy(1);
  await one.stop();
  const start = async (from, epochId) => {
    const deps = { ...backupStore, clock, signal: new AbortController().signal };
    const cluster = await findCluster(backupStore, 'prod');
    const claimant = { epochId, address: 'b:1', emptyNodeIds: [idOf('B')], objectionWaitMs: 3000 };
    const done = startNextEpochUnattended(deps, cluster, from, claimant, () => from.state);
    await clock.advance(10_000);
    return (await done).kind;
  };
  expect(await start(early, 'E2')).toBe('contested');
  expect(await start(await restored(), 'E3')).toBe('started');
});
