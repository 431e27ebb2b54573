import { expect, test } from 'vitest';
import { soleMembership, term } from '../../../../src/base/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import { nextEpoch, restoreDataDirectory } from '../../../../src/server/lifecycle/index.ts';
import { openWal } from '../../../../src/server/wal/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { FakeLogCluster } from '../../backup/fake-log-cluster.ts';
import { identity, recordingLogger, small } from '../../wal/support.ts';

const logger = recordingLogger();
const { state, lineage } = new FakeLogCluster(new FakeClock());

const restoreOn = (disk) =>
  restoreDataDirectory({ disk, random: systemRandom(), logger, options: small }, async (nodeId) => {
    const membership = soleMembership(nodeId, 'a:1');
    return { state: nextEpoch(state, { term: term(1), membership, lineage, keySpaces: null }) };
  });

/** Returns the snapshot index that a node would start with. */
async function startOn(disk) {
  const wal = await openWal({ disk, logger, options: small });
  try {
    return wal.identity && (await wal.recover()).snapshot.index;
  } finally {
    await wal.stop();
  }
}

test('a restore does not touch a non-empty directory', async () => {
  const disk = memoryDisk();
  await restoreOn(disk);
  const before = disk.paths();
  await expect(restoreOn(disk)).rejects.toThrow(
    'of cluster "prod"; start that node, or choose an empty directory',
  );
  expect(disk.paths()).toEqual(before);
});

test('a restore ignores hidden files, such as those that file systems create', async () => {
  const disk = memoryDisk();
  await disk.makeDirectory('.snapshot');
  await restoreOn(disk);
  expect(await startOn(disk)).toBeGreaterThan(1e9);
  expect(await disk.exists('.snapshot')).toBe(true);
});

test('a restore into the data directory of a node that has not joined a cluster yet fails with advice to empty the directory', async () => {
  const disk = memoryDisk();
  const wal = await openWal({ disk, logger, options: small });
  await wal.initialiseDirectory(identity);
  await wal.stop();
  await expect(restoreOn(disk)).rejects.toThrow(
    'not joined a cluster yet; empty it and run this command again',
  );
});
