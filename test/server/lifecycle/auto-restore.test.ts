import { expect, test } from 'vitest';
import { claimEpoch, settleEpoch } from '../../../src/server/backup/epochs.ts';
import { BackupSearch } from '../../../src/server/lifecycle/auto-restore.ts';
import { idOf } from '../../support/cluster.ts';
import { FakeLogCluster } from '../backup/fake-log-cluster.ts';
import { createBackupFixture, incrementNames } from '../backup/fixture.ts';

/** Returns a function that searches the backup as an empty node would. */
function createSearch({ clock, backupStore }, { address = 'a:1', connect = null } = {}) {
  const deps = {
    address,
    options: { clusterName: 'prod', secrets: { rw: '' } },
    env: { clock, connect, backup: { backupStore: async () => backupStore } },
  };
  const search = new BackupSearch({ deps, nodeId: idOf('B') }, new AbortController().signal);
  return async () => {
    const polled = search.poll();
    await clock.quiet();
    return polled;
  };
}

test('if two clusters share its name, an empty node prints the command to restore one by id', async () => {
  const { clock, backupStore, copier } = await createBackupFixture();
  for (const cluster of ['C', 'D']) {
    const { one } = copier(new FakeLogCluster(clock, cluster).node());
    await clock.advance(2000);
    await one.stop();
  }
  expect(await createSearch({ clock, backupStore })()).toMatchObject({
    ...{ kind: 'wait', isWrong: true },
    why: expect.stringMatching(/: doozerd restore DIR --from memory --cluster ID --replace$/),
  });
});

test('if the backup is damaged, an empty node prints the command to restore the intact part', async () => {
  const { clock, store, backupStore, copier, busy } = await createBackupFixture();
  const { one } = copier();
  await busy(5);
  await one.stop();
  store.objects.delete(incrementNames(store)[2]);
  expect(await createSearch({ clock, backupStore })()).toMatchObject({
    ...{ kind: 'wait', isWrong: true },
    why: expect.stringMatching(
      / --at \d+ .*: doozerd restore DIR --from memory --cluster prod --replace$/,
    ),
  });
});

test('an empty node attaches through a voter from the backup that is still a member', async () => {
  const { clock, backupStore, copier } = await createBackupFixture();
  const { one } = copier();
  await clock.advance(2000);
  await one.stop();
  const home = { nodeId: idOf('A'), belongs: true, seeds: [] };
  const connect = async () => ({ home: async () => home, close: async () => {} });
  const poll = createSearch({ clock, backupStore }, { address: 'b:1', connect });
  expect(await poll()).toEqual({ kind: 'attach', through: ['a:1'] });
  home.belongs = false;
  expect(await poll()).toHaveProperty('restored');
});

test('an empty node backs off further each time a running member rejects its claim', async () => {
  const { clock, fakeCluster, backupStore, copier, busy } = await createBackupFixture();
  const { one } = copier();
  await busy(1);
  await one.stop();
  const poll = createSearch({ clock, backupStore });
  expect(await poll()).toHaveProperty('restored');
  const { clusterId } = fakeCluster.lineage;
  const position = { index: 0, revision: 0, address: 'a:1', isForced: false };
  for (const epoch of [2, 3, 4]) {
    const lineage = { clusterId, epoch, epochId: 'E' };
    await claimEpoch(backupStore, { clusterName: 'prod', lineage, ...position });
    await settleEpoch(backupStore, lineage, false);
  }
  await clock.advance(2900);
  expect(await poll()).toMatchObject({ kind: 'wait', why: expect.stringContaining('objected') });
  await clock.advance(200);
  expect(await poll()).toHaveProperty('restored');
});
