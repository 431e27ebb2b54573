import { expect, test } from 'vitest';
import { ValueMaintenance } from '../../../src/server/node/values/maintenance.ts';
import { StoreBench } from './support.ts';

test.each([
  ['a snapshot has arrived', (maintenance) => maintenance.onSnapshotReceived()],
  ['the disk has become full', (_, diskSpace) => Object.assign(diskSpace, { isFull: true })],
])('requests a snapshot to find the dead values once %s', async (_, happen) => {
  const bench = await StoreBench.create();
  for (let n = 0; n < 10; n++) bench.set('/a', String(n).repeat(300));
  const { state } = bench.tree;
  const diskSpace = { isFull: false };
  let requestCount = 0;
  const maintenance = new ValueMaintenance({
    diskSpace,
    values: bench.values,
    applier: { state, history: { bytes: 0 } },
    snapshotStore: { hasOnly: () => true },
    snapshotReceiver: {},
    snapshotWriter: { rewrite: () => requestCount++ },
    valueRepair: { tick: () => {}, onSnapshotWritten: () => {} },
    valueWork: { start: (task) => task(), pause: async () => false },
  });
  maintenance.onSnapshotWritten(state, new Map());
  for (const expected of [0, 1]) {
    maintenance.tick(0);
    await bench.pass(1000);
    expect(requestCount).toBe(expected);
    happen(maintenance, diskSpace);
  }
});
