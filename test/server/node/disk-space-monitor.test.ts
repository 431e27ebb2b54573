// Tests nodes with full disks: which node leads, and which writes are accepted.
import { expect, test } from 'vitest';
import { type LogIndex, limits, logIndex } from '../../../src/base/index.ts';
import type { DiskMaintenance, DiskSpace } from '../../../src/io/interfaces/index.ts';
import { Cluster, pathOf } from '../../support/cluster.ts';

const noController = { controller: null } as const;

/** A fake source of disk status. */
class FakeDisk implements DiskMaintenance {
  room: DiskSpace = { isFull: false, freeBytes: 1e9 };
  failure: Error | null = null;
  reserve = 1;
  rotten: (through: LogIndex) => void = () => {};

  readonly isFull = (): boolean => this.room.isFull;
  readonly getFailure = (): unknown => this.failure;
  readonly checkSpaceAndRefillReserve = async (): Promise<DiskSpace> => {
    if (this.failure !== null) throw this.failure;
    return this.room;
  };
  readonly releaseReservedSpace = async (): Promise<boolean> => this.reserve-- > 0;
  readonly startScrubbing = (rotten: (through: LogIndex) => void): void => {
    this.rotten = rotten;
  };

  fill(): void {
    this.room = { isFull: true, freeBytes: 0 };
  }

  clear(): void {
    this.room = { isFull: false, freeBytes: 1e9 };
  }
}

async function clusterWithFakeDisks(
  letters: string,
): Promise<{ cluster: Cluster; gauges: Map<string, FakeDisk> }> {
  const cluster = await Cluster.of(letters, noController);
  const disks = new Map([...letters].map((letter) => [letter, new FakeDisk()]));
  for (const [letter, diskMaintenance] of disks)
    Object.assign(cluster.store(letter).log, { diskMaintenance });
  await cluster.run(2 * limits.diskCheckMs);
  return { cluster, gauges: disks };
}

test('a leader with a full disk transfers leadership to a voter with space, and writes continue @slow', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('ABC');
  expect(cluster.leader()).toBe('A');
  disks.get('A')?.fill();
  disks.get('B')?.fill();
  await cluster.until(() => cluster.leader() === 'C', 'C leads');
  for (const letter of 'ABC') {
    expect((await cluster.write(letter, `/${letter}`, 'x')).value?.kind).toBe('applied');
  }
  // C stays leader, since the other disks are full and it has no reason to transfer.
  await cluster.run(2 * limits.diskTransferMs);
  expect(cluster.leader()).toBe('C');
});

test('a write that reaches a leader with a full disk waits for the new leader', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('ABC');
  disks.get('A')?.fill();
  const sets = [...'ABC'].map((letter) => cluster.set(letter, `/${letter}`, 'x'));
  await cluster.until(() => sets.every(({ calls }) => calls > 0), 'answers');
  expect(sets.map(({ error }) => error)).toEqual([null, null, null]);
  expect(cluster.leader()).not.toBe('A');
});

test('when all disks are full, every node rejects sets but accepts deletes and changes to voter slots until space is freed @slow', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('ABC');
  await cluster.write('A', '/old', 'x');
  await cluster.write('A', '/older', 'x');
  for (const disk of disks.values()) disk.fill();
  await cluster.run(10_000);
  const leader = await cluster.newLeader();
  const { term } = cluster.status(leader).raft;
  await cluster.run(2 * limits.diskTransferMs);
  expect(
    [cluster.leader(), cluster.status(leader).raft.term],
    'no node with a full disk takes over',
  ).toEqual([leader, term]);
  for (const letter of 'ABC') {
    const outcome = await cluster.write(letter, `/${letter}`, 'x');
    expect(outcome.error, letter).toMatchObject({
      code: 'ERR_DISK_FULL',
      effect: 'none',
      message: expect.stringContaining('deletes are still accepted'),
    });
    expect(cluster.body(leader, `/${letter}`)).toBeNull();
  }
  // Within one batch, writes that add data are rejected and the others are accepted.
  await cluster.run(2 * limits.diskCheckMs);
  const [one, two] = [...'ABC'].filter((letter) => letter !== leader);
  for (const [letter, path] of [
    [leader, '/old'],
    [one ?? '', '/older'],
    [two ?? '', '/none'],
  ] as const) {
    const set = cluster.set(letter, '/together', 'x');
    const gone = cluster.propose(letter, { kind: 'delete', path: pathOf(path), guard: -1 });
    await cluster.until(() => set.calls > 0 && gone.calls > 0, `responses to ${letter}`);
    expect(set.error?.code).toBe('ERR_DISK_FULL');
    expect(gone.error).toBeNull();
    expect(gone.value).not.toBeNull();
  }
  expect(cluster.body(leader, '/old')).toBeNull();
  expect(cluster.body(leader, '/older')).toBeNull();
  expect((await cluster.write('A', '/ctl/cal/7', '')).value?.kind).toBe('applied');
  for (const disk of disks.values()) disk.clear();
  await cluster.run(3 * limits.diskCheckMs);
  for (const letter of 'ABC') {
    expect((await cluster.write(letter, `/${letter}`, 'x')).value?.kind).toBe('applied');
  }
});

test('a follower with a full disk does not block writes', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('ABC');
  disks.get('B')?.fill();
  await cluster.run(2 * limits.diskCheckMs);
  for (const letter of 'ABC') {
    expect((await cluster.write(letter, `/${letter}`, 'x')).value?.kind).toBe('applied');
  }
  expect(cluster.leader()).toBe('A');
});

test('logs once when the disk fills up and once when space is freed', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('AB');
  disks.get('B')?.fill();
  await cluster.run(5 * limits.diskCheckMs);
  disks.get('B')?.clear();
  await cluster.run(5 * limits.diskCheckMs);
  const lines = cluster.life('B').logged.filter((line) => line.includes('disk'));
  expect(lines).toHaveLength(2);
  expect(lines[0]).toContain('disk is full');
  expect(lines[1]).toContain('disk has free space again');
});

test('a failing disk space check is fatal', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('AB');
  const disk = disks.get('B');
  if (disk !== undefined) disk.failure = new Error('the disk is gone');
  await cluster.run(2 * limits.diskCheckMs).catch(() => {});
  expect(cluster.life('B').fatal).toBe(disk?.failure);
});

test('corruption in old data triggers an immediate snapshot, even at the same index, and a compaction', async () => {
  const { cluster, gauges: disks } = await clusterWithFakeDisks('A');
  const store = cluster.store('A');
  const compacted: number[] = [];
  const { compact } = store.log;
  Object.assign(store.log, {
    compact: (through: LogIndex) => {
      compacted.push(through);
      return compact(through);
    },
  });
  await cluster.kill('A');
  cluster.start('A');
  await cluster.newLeader();
  await cluster.write('A', '/a', 'x');
  const before = store.snapshotsWritten;
  const through = logIndex(cluster.status('A').appliedIndex);
  disks.get('A')?.rotten(through);
  await cluster.until(() => store.snapshotsWritten === before + 1, 'a snapshot is written');
  await cluster.until(() => compacted.includes(through), 'the log is compacted');
  disks.get('A')?.rotten(through);
  await cluster.until(() => store.snapshotsWritten === before + 2, 'the snapshot is written again');
  // The snapshot waits until the index is applied.
  disks.get('A')?.rotten(logIndex(through + 1));
  await cluster.run(3 * limits.diskCheckMs);
  expect(store.snapshotsWritten).toBe(before + 2);
  await cluster.write('A', '/b', 'x');
  await cluster.until(() => store.snapshotsWritten === before + 3, 'a newer snapshot is written');
  await cluster.run(5 * limits.diskCheckMs);
  expect(store.snapshotsWritten).toBe(before + 3);
});
