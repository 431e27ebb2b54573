import { expect, test } from 'vitest';
import { claimEpoch, settleEpoch } from '../../../src/server/backup/epochs.ts';
import { BackupSearch } from '../../../src/server/lifecycle/returning.ts';
import { idOf } from '../../support/cluster.ts';
import { Living } from '../backup/living.ts';
import { logsIn, stage } from '../backup/stage.ts';

/** Looks into the backup as a node that holds nothing. */
function searching({ clock, vault }, { address = 'a:1', connect = null } = {}) {
  const life = {
    address,
    options: { clusterName: 'prod', secrets: { rw: '' } },
    world: { clock, connect, backup: { vault: async () => vault } },
  };
  const search = new BackupSearch({ life, nodeId: idOf('B') }, new AbortController().signal);
  return async () => {
    const looked = search.look();
    await clock.quiet();
    return looked;
  };
}

test('where two clusters have its name, an empty node names the command that goes on as one of them', async () => {
  const { clock, vault, copier } = await stage();
  for (const cluster of ['C', 'D']) {
    const { one } = copier(new Living(clock, cluster).node());
    await clock.advance(2000);
    await one.stop();
  }
  expect(await searching({ clock, vault })()).toMatchObject({
    ...{ kind: 'wait', isWrong: true },
    why: expect.stringMatching(/: doozerd restore DIR -from memory -c ID -replace$/),
  });
});

test('where the backup is damaged, an empty node names the command that restores what is sound', async () => {
  const { clock, store, vault, copier, busy } = await stage();
  const { one } = copier();
  await busy(5);
  await one.stop();
  store.objects.delete(logsIn(store)[2]);
  expect(await searching({ clock, vault })()).toMatchObject({
    ...{ kind: 'wait', isWrong: true },
    why: expect.stringMatching(/ -at \d+ .*: doozerd restore DIR -from memory -c prod -replace$/),
  });
});

test('where a voter of the backup is a member, an empty node goes to it', async () => {
  const { clock, vault, copier } = await stage();
  const { one } = copier();
  await clock.advance(2000);
  await one.stop();
  const home = { nodeId: idOf('A'), belongs: true, seeds: [] };
  const connect = async () => ({ home: async () => home, close: async () => {} });
  const look = searching({ clock, vault }, { address: 'b:1', connect });
  expect(await look()).toEqual({ kind: 'attach', through: ['a:1'] });
  home.belongs = false;
  expect(await look()).toHaveProperty('restored');
});

test('an empty node whose claims a living member ends lets more time pass before each', async () => {
  const { clock, living, vault, copier, busy } = await stage();
  const { one } = copier();
  await busy(1);
  await one.stop();
  const look = searching({ clock, vault });
  expect(await look()).toHaveProperty('restored');
  const { clusterId } = living.lineage;
  const place = { index: 0, revision: 0, address: 'a:1', isForced: false };
  for (const epoch of [2, 3, 4]) {
    const lineage = { clusterId, epoch, epochId: 'E' };
    await claimEpoch(vault, { clusterName: 'prod', lineage, ...place });
    await settleEpoch(vault, lineage, false);
  }
  await clock.advance(2900);
  expect(await look()).toMatchObject({ kind: 'wait', why: expect.stringContaining('objected') });
  await clock.advance(200);
  expect(await look()).toHaveProperty('restored');
});
