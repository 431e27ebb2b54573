import { expect, test } from 'vitest';
import { clusterId } from '../../../src/base/index.ts';
import { claimEpoch, settleEpoch } from '../../../src/server/backup/epochs.ts';
import { initStore } from '../../../src/server/backup/index.ts';
import { learnOfSuccessor } from '../../../src/server/lifecycle/replaced.ts';
import { memoryStore } from '../../io/object-store/support/memory-store.ts';
import { idOf } from '../../support/cluster.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';

test('a starting node learns from the backup that its cluster was replaced', async () => {
  const vault = { store: Object.assign(memoryStore(), { name: '/mnt/our backup' }), key: null };
  await initStore(vault, true);
  const life = {
    logger: silentLogger,
    options: { clusterName: 'prod' },
    world: { backup: { vault: async () => vault } },
  };
  const told = [];
  const node = { superseded: (why) => told.push(why) };
  const lineage = { clusterId: clusterId(idOf('C')), epoch: 1, epochId: '' };
  await learnOfSuccessor(life, node, lineage);
  expect(told).toEqual([]);
  const next = { clusterId: lineage.clusterId, epoch: 2, epochId: 'E' };
  const place = { index: 5, revision: 5, address: 'b:1', isForced: true };
  await claimEpoch(vault, { clusterName: 'prod', lineage: next, ...place });
  await settleEpoch(vault, next, true);
  await learnOfSuccessor(life, node, lineage);
  expect(told).toEqual([expect.stringContaining('started at b:1')]);
  expect(told[0]).toContain("`doozerd new-epoch -backup '/mnt/our backup' DIR`");
  // If the successor was replaced too, the message names the latest one.
  const last = { ...next, epoch: 4, epochId: 'F' };
  await claimEpoch(vault, { clusterName: 'prod', lineage: { ...next, epoch: 3 }, ...place });
  await settleEpoch(vault, { ...next, epoch: 3 }, false);
  await claimEpoch(vault, { clusterName: 'prod', lineage: last, ...place, address: 'c:1' });
  await settleEpoch(vault, last, true);
  await learnOfSuccessor(life, node, lineage);
  expect(told.at(-1)).toContain('started at c:1');
  vault.store.fault = () => 'unreachable';
  await learnOfSuccessor(life, node, lineage);
  expect(told).toHaveLength(2);
});
