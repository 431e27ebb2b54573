import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { LeftoverPruner } from '../../../src/server/lifecycle/leftover-pruner.ts';
import { pruneLeftovers } from '../../../src/server/wal/leftovers.ts';
import { copyToDamaged, moveToDamaged } from '../../../src/server/wal/recovery/damaged.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { identity, open, recordingLogger } from './support.ts';

const lineage = { clusterId: 'C'.repeat(16), epoch: 2, epochId: 'second' };
const earlier = { ...lineage, epoch: 1, epochId: 'first' };

async function setAside(disk, isContinued = true, of = lineage, data = {}): Promise<void> {
  const wal = await open(disk);
  await wal.initialiseDirectory({ ...identity, lineage: of });
  const continued = { nodeId: identity.nodeId, lastIndex: 10, isIntact: false, ...data };
  await wal.moveDataAside(isContinued ? continued : undefined);
  await wal.stop();
}

async function prune(disk, facts = {}): Promise<readonly string[]> {
  await pruneLeftovers(disk, recordingLogger(), {
    lineage,
    isCaughtUp: true,
    isShort: false,
    ...facts,
  });
  return disk.list('aside');
}

test('retains the latest redundant copy while it is small beside the free space', async () => {
  const disk = memoryDisk();
  for (let i = 0; i < 10; i++) await setAside(disk);
  expect(await prune(disk)).toEqual(['10']);
  expect(await prune({ ...disk, getFreeBytes: async () => 100_000 })).toEqual([]);
});

test('a node that has not caught up deletes only the copies that were redundant before', async () => {
  const disk = memoryDisk();
  await setAside(disk);
  await prune(disk);
  await setAside(disk);
  expect(await prune(disk, { isCaughtUp: false, isShort: true })).toEqual(['2']);
});

test('retains the copies of other clusters and epochs, and those that are not continued', async () => {
  const disk = memoryDisk();
  await setAside(disk, true, earlier);
  await prune(disk, { lineage: earlier });
  await setAside(disk, true, { ...lineage, clusterId: 'D'.repeat(16) });
  await setAside(disk, false);
  await copyToDamaged(disk, 'aside/1/log/00000001.seg', 'earlier');
  await setAside(disk);
  await setAside(disk);
  expect(await prune(disk, { isShort: true })).toEqual(['1', '2', '3', '4']);
});

test.each([
  ['replaces an earlier one', {}, ['2']],
  ['is no substitute if it is damaged', { data: { isIntact: false } }, ['1', '2']],
  ['is no substitute if its log is shorter', { data: { lastIndex: 9 } }, ['1', '2']],
  ['is no substitute if the note describes another node', { data: { nodeId: 'X' } }, ['1', '2']],
  ['is no substitute for one of another epoch', { of: earlier }, ['1', '2']],
  ['is no substitute for one that is not continued', { isContinued: false }, ['1', '2']],
])(
  'before the node has caught up, a later copy %s',
  async (_, { data, of = lineage, isContinued }, left) => {
    const disk = memoryDisk();
    await setAside(disk, isContinued, of);
    await setAside(disk, true, lineage, { isIntact: true, ...data });
    expect(await prune(disk, { lineage: of, isCaughtUp: false, isShort: true })).toEqual(left);
  },
);

test('a copy with the empty mark of an earlier release stays until the node has caught up', async () => {
  const disk = memoryDisk();
  await setAside(disk, false);
  await (await disk.open('aside/1/continued', 'create')).close();
  await setAside(disk, true, lineage, { isIntact: true });
  expect(await prune(disk, { isCaughtUp: false, isShort: true })).toEqual(['1', '2']);
  expect(await prune(disk, { isShort: true })).toEqual([]);
});

test('a copy does not inherit the mark of one whose files an operator took away', async () => {
  const disk = memoryDisk();
  await setAside(disk);
  await prune(disk);
  for (const name of ['node', 'state', 'log', 'snapshots']) await disk.remove(`aside/1/${name}`);
  await setAside(disk, false);
  expect(await prune(disk, { isShort: true })).toEqual(['1', '2']);
});

test('deletes damaged segments only if they are of this epoch, and space is short', async () => {
  const disk = memoryDisk();
  await setAside(disk, false, earlier);
  await setAside(disk, false);
  for (const n of '12') await copyToDamaged(disk, `aside/${n}/log/00000001.seg`, n);
  await prune(disk);
  await prune(disk, { isShort: true, isCaughtUp: false });
  expect(await disk.list('damaged')).toHaveLength(2);
  await prune(disk, { isShort: true });
  expect(await disk.list('damaged')).toEqual(['00000001.seg-1']);
});

test('neither the limit nor an equal name costs a file that may be the only copy', async () => {
  const disk = memoryDisk();
  for (let n = 0; n <= limits.damagedFilesMax + 1; n++) {
    await (await disk.open('file', 'create')).close();
    await moveToDamaged(disk, 'file', { mayBeOnlyCopy: n <= limits.damagedFilesMax });
  }
  expect(await disk.list('damaged')).toHaveLength(limits.damagedFilesMax + 1);
});

test.each([
  [{}, 1],
  [{ valueDamage: { lostCount: 1 } }, 0],
  [{ valueDamage: { lostCount: 0, isRepairing: true } }, 0],
  [{ raft: { leader: null, suspect: null } }, 0],
  [{ raft: { leader: 'A', suspect: {} } }, 0],
  [{ digestComparison: { dispute: {} } }, 0],
  [{ isSuperseded: true }, 0],
])('with the fault %j, a node prunes %i times', async (fault, expected) => {
  const status = {
    raft: { leader: 'A', suspect: null },
    valueDamage: { lostCount: 0 },
    digestComparison: { dispute: null },
    ...fault,
  };
  const [clock, calls] = [new FakeClock(), []];
  const pruner = new LeftoverPruner({
    clock,
    node: { status: () => status, isServing: () => true, stateAgeMs: () => 0 },
    log: { diskMaintenance: { pruneLeftovers: async (facts) => calls.push(facts) } },
    getLineage: () => lineage,
  });
  pruner.start();
  await clock.advance(limits.leftoverCheckMs);
  await pruner.stop();
  expect(calls).toHaveLength(expected);
});
