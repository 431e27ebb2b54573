import { expect, test } from 'vitest';
import { soleMembership, term } from '../../../src/base/index.ts';
import { systemRandom } from '../../../src/io/system/index.ts';
import { nextEpoch, restoreDataDirectory } from '../../../src/server/lifecycle/index.ts';
import { openWal } from '../../../src/server/wal/index.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { allKept, allLost, memoryDisk } from '../../support/memory-disk.ts';
import { FakeLogCluster } from '../backup/fake-log-cluster.ts';
import { identity, recordingLogger, small } from '../wal/support.ts';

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

test('an interrupted restore can be repeated, and no node starts until it completes', async () => {
  let isComplete = false;
  const refused = [];
  for (let operations = 0; !isComplete; operations++) {
    const disk = memoryDisk();
    let left = operations;
    disk.watch = () => {
      if (left-- <= 0) throw new Error('power cut');
    };
    isComplete = await restoreOn(disk).then(
      () => true,
      () => false,
    );
    disk.watch = () => {};
    disk.crash(operations % 2 === 0 ? allKept : allLost);
    const found = await startOn(disk).catch((error) => error.message);
    if (typeof found === 'string') {
      expect(found).toContain('run the same "doozerd restore" again');
      refused.push(operations);
    }
    // Only a crash during the last sync leaves it uncertain whether the restore completed.
    if (typeof found !== 'number') await restoreOn(disk);
    expect(await startOn(disk)).toBeGreaterThan(1e9);
  }
  expect(refused.length).toBeGreaterThan(20);
});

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
