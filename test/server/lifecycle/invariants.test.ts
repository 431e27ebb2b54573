import { expect, test } from 'vitest';
import { soleMembership } from '../../../src/base/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import { systemClock, systemRandom } from '../../../src/io/system/index.ts';
import { saveFirstEntry } from '../../../src/server/lifecycle/bootstrap/bootstrap.ts';
import { saveFirstState } from '../../../src/server/lifecycle/first-state.ts';
import { openStore } from '../../../src/server/lifecycle/node-store.ts';
import { idOf } from '../../support/cluster.ts';
import { memoryDisk } from '../../support/memory-disk.ts';

const lineage = { clusterId: idOf('C'), epoch: 1, epochId: '' };

async function withStore(use) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const env = { openDisk: async () => memoryDisk(), random: systemRandom(), clock: systemClock() };
  const options = { clusterName: 'c', dataDirectory: 'data' };
  const store = await openStore({ env, options, logger } as never);
  try {
    await use(store);
  } finally {
    await store.stop();
  }
}

test('E1: a log that has entries is not bootstrapped again', () =>
  withStore(async (store) => {
    const membership = soleMembership(store.nodeId, 'a:1');
    const bootstrapped = await saveFirstEntry(membership, store);
    await expect(saveFirstEntry(membership, bootstrapped)).rejects.toThrow('E1: ');
  }));

test('E2: a removed node cannot rejoin under its old id', () =>
  withStore(async (store) => {
    const note = { lineage, clusterName: 'c', addresses: ['a:1'], nodeId: store.nodeId };
    await expect(store.setAsideForRejoin(note)).rejects.toThrow('E2: ');
  }));

test('E3: an epoch cannot start without a cluster or with two voters', () =>
  withStore(async (store) => {
    const sole = soleMembership(store.nodeId, 'a:1');
    await expect(saveFirstState(store, { ...emptyTree(), membership: sole })).rejects.toThrow(
      'E3: ',
    );
    const membership = { ...sole, voters: [store.nodeId, idOf('B')] };
    await expect(saveFirstState(store, { ...emptyTree(), lineage, membership })).rejects.toThrow(
      'E3: ',
    );
  }));
