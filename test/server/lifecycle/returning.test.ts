import { expect, test } from 'vitest';
import { claimEpoch, settleEpoch } from '../../../src/server/backup/epochs.ts';
import { BackupSearch } from '../../../src/server/lifecycle/returning.ts';
import { idOf } from '../../support/cluster.ts';
import { Living } from '../backup/living.ts';
import { logsIn, stage } from '../backup/stage.ts';

/** Returns a function that searches the backup as an empty node would. */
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

test('if two clusters share its name, an empty node prints the command to restore one by id', async () => {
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

test('if the backup is damaged, an empty node prints the command to restore the intact part', async () => {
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

test('an empty node attaches through a voter from the backup that is still a member', async () => {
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

test('an empty node backs off further each time a running member rejects its claim', async () => {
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
