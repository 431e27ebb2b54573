import { expect, test } from 'vitest';
import { clusterId } from '../../../src/base/index.ts';
import { claimEpoch, recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import { initStore } from '../../../src/server/backup/index.ts';
import { checkForSuccessor } from '../../../src/server/lifecycle/cluster-checks.ts';
import { memoryStore } from '../../io/object-store/support/memory-store.ts';
import { idOf } from '../../support/cluster.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';

test('a starting node learns from the backup that its cluster was replaced', async () => {
  const backupStore = {
    store: Object.assign(memoryStore(), { name: '/mnt/our backup' }),
    key: null,
  };
  await initStore(backupStore, true);
  const deps = {
    logger: silentLogger,
    options: { clusterName: 'prod' },
    env: { backup: { openStore: async () => backupStore } },
  };
  const reasons = [];
  const node = { setSuperseded: (reason) => reasons.push(reason) };
  const lineage = { clusterId: clusterId(idOf('C')), epoch: 1, epochId: '' };
  await checkForSuccessor(deps, node, lineage);
  expect(reasons).toEqual([]);
  const next = { clusterId: lineage.clusterId, epoch: 2, epochId: 'E' };
  const position = { index: 5, revision: 5, address: 'b:1', isForced: true };
  await claimEpoch(backupStore, { clusterName: 'prod', lineage: next, ...position });
  await recordEpochOutcome(backupStore, next, true);
  await checkForSuccessor(deps, node, lineage);
  expect(reasons).toEqual([expect.stringContaining('started at b:1')]);
  expect(reasons[0]).toContain(
    "`doozerd new-epoch --backup '/mnt/our backup' --after-epoch 2 --force --yes DIR`",
  );
  // If the successor was replaced too, the message names the latest one.
  const last = { ...next, epoch: 4, epochId: 'F' };
  await claimEpoch(backupStore, {
    clusterName: 'prod',
    lineage: { ...next, epoch: 3 },
    ...position,
  });
  await recordEpochOutcome(backupStore, { ...next, epoch: 3 }, false);
  await claimEpoch(backupStore, {
    clusterName: 'prod',
    lineage: last,
    ...position,
    address: 'c:1',
  });
  await recordEpochOutcome(backupStore, last, true);
  await checkForSuccessor(deps, node, lineage);
  expect(reasons.at(-1)).toContain('started at c:1');
  backupStore.store.chooseFault = () => 'unreachable';
  await checkForSuccessor(deps, node, lineage);
  expect(reasons).toHaveLength(2);
});
