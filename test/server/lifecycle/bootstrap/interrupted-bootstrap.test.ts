import { expect, test } from 'vitest';
import { openWal } from '../../../../src/server/wal/index.ts';
import { silentLogger as logger } from '../../api/rpc/support/silent.ts';
import { addressAt, Site } from '../../data-directory/site.ts';

test.each([
  ['a bootstrap', 1],
  ['a restore', 7],
])('a seed that had stored only its vote during %s still starts the cluster', async (_, term) => {
  const site = new Site();
  const seeds = [0, 1, 2].map(addressAt);
  const [first] = seeds.map(() => site.addMachine({ seeds }));
  site.launch(first);
  await site.pass(1000);
  first.kill();
  await site.runOffline(first, async (disk) => {
    const wal = await openWal({ disk, logger, options: { segmentBytes: 20_480, reserveBytes: 0 } });
    const { snapshot } = await wal.recover();
    const hardState = { term, votedFor: wal.identity.nodeId };
    const nothing = { snapshot: null, truncateFrom: null, entries: [] };
    await wal.log.save({ ...nothing, hardState, lastPosition: snapshot });
    await wal.stop();
  });
  for (const machine of site.machines) site.launch(machine);
  await site.untilHealthy();
  await site.write(1);
  expect(await site.listLost(first)).toEqual([]);
});
