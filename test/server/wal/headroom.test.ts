// @slow
// A full copy-on-write disk, on which overwriting a preallocated file needs free space.
import { describe, expect, test } from 'vitest';
import { CopyOnWriteSpace } from '../../../sim/disk/copy-on-write.ts';
import { isDiskFull, limits, utf8 } from '../../../src/base/index.ts';
import { openWal, type Wal } from '../../../src/server/wal/index.ts';
import { DiskBench } from '../../sim/disk-bench.ts';
import {
  entry,
  identity,
  makeHardState,
  metaAt,
  persist,
  recordingLogger,
  small,
  textIn,
  writeSnapshot,
} from './support.ts';

const fileBytes = 32 * 1024;
const options = { ...small, reserveBytes: 8 * fileBytes };
const bodyAt = (index: number) => String(index).padEnd(700, '.');

class CopyOnWriteNode extends DiskBench {
  wal: Wal;
  lastIndex = 0;

  static async create(traits = {}, freeBytes?: number): Promise<CopyOnWriteNode> {
    const node = new CopyOnWriteNode(1);
    node.sim.copyOnWrite = new CopyOnWriteSpace({
      canReserve: true,
      failsInSync: false,
      ...traits,
    });
    node.kill();
    if (freeBytes !== undefined) node.fill(freeBytes);
    await node.start();
    await node.append(2);
    await node.check();
    await node.check();
    return node;
  }

  get headroomCount(): number {
    return this.paths().filter((path) => path.startsWith('headroom/')).length;
  }

  /** Starts the log, and verifies that it has every acknowledged entry. */
  async start(): Promise<void> {
    const { disk, user: clock } = this;
    this.wal = await this.done(openWal({ disk, clock, logger: recordingLogger(), options }));
    if (this.wal.identity === null) await this.done(this.wal.initialiseDirectory(identity));
    const { bootNumber, entries, suspect } = await this.done(this.wal.recover());
    await this.done(this.wal.recordBoot(bootNumber, 'A'.repeat(16)));
    expect(suspect).toBeNull();
    expect(entries.length).toBeGreaterThanOrEqual(this.lastIndex);
    expect(entries.map(textIn)).toEqual(entries.map((_, i) => bodyAt(i + 1)));
    this.lastIndex = entries.length;
  }

  /** Every entry has a new term, so that `state` is overwritten too. */
  async append(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const index = this.lastIndex + 1;
      const entries = [entry(index, index, bodyAt(index))];
      const batch = persist({ hardState: makeHardState(index), entries });
      await this.done(this.wal.log.save({ ...batch, isSoleVoter: true }));
      this.lastIndex = index;
    }
  }

  check() {
    return this.done(this.wal.log.diskMaintenance.checkSpaceAndRefillReserve());
  }

  fill(leftBytes = 0): void {
    this.sim.capacityBytes = this.sim.usedBytes + leftBytes;
  }

  takeSnapshot(): void {
    this.sim.copyOnWrite.takeSnapshot(this.sim.directoryTree.root);
  }
}

describe.each([
  ['btrfs', { canReserve: true }],
  ['ZFS', { canReserve: false }],
])('a full disk like %s', (_, traits) => {
  test('takes entries and votes, starts repeatedly, and recovers once space is freed', async () => {
    const node = await CopyOnWriteNode.create(traits);
    for (const crash of ['kill', 'powerCut', 'kill'] as const) {
      node.fill();
      await node.append(12);
      expect(node.wal.log.diskMaintenance.isFull()).toBe(true);
      node[crash]();
      node.fill();
      await node.start();
    }
    expect(node.sim.counts.overwritesRejected).toBeGreaterThan(0);
    expect(await node.check()).toMatchObject({ isFull: true, freeBytes: 0 });
    node.fill(2 * limits.diskClearBytes);
    await node.check();
    await node.pass(limits.diskCheckMs);
    expect(await node.check()).toMatchObject({ isFull: false });
    await node.append(1);
    expect(node.headroomCount).toBe(20);
  });

  test('replaces the headroom that a snapshot of the stopped node shares', async () => {
    const node = await CopyOnWriteNode.create(traits);
    node.kill();
    node.takeSnapshot();
    await node.start();
    await node.check();
    node.fill();
    await node.append(3);
    expect(node.headroomCount).toBe(19);
  });

  test('does not replace intact headroom at each check', async () => {
    const node = await CopyOnWriteNode.create(traits);
    const find = () => node.sim.directoryTree.find('headroom/00');
    const before = find();
    for (let i = 0; i < 21; i++) await node.check();
    expect(find()).toBe(before);
  });
});

describe('a full copy-on-write disk', () => {
  test('replaces the headroom that a snapshot of the running node shares', async () => {
    const node = await CopyOnWriteNode.create();
    node.takeSnapshot();
    await node.check();
    node.fill();
    await node.append(3);
    expect(node.headroomCount).toBe(19);
  });

  test('starts after the log has used all that it may, beyond its last preallocated segment', async () => {
    const node = await CopyOnWriteNode.create();
    await node.done(node.wal.log.diskMaintenance.releaseReservedSpace());
    node.fill();
    await expect(node.append(2000)).rejects.toSatisfy(isDiskFull);
    expect(node.headroomCount).toBe(4);
    expect(node.lastIndex).toBeGreaterThan(300);
    node.kill();
    node.fill();
    await node.start();
  });

  test('fails a save whose sync fails, without another sync, and starts again', async () => {
    const node = await CopyOnWriteNode.create({ failsInSync: true });
    node.fill();
    const { syncs } = node.sim.counts;
    await expect(node.append(1)).rejects.toThrow(/sync.*ENOSPC/);
    await expect(node.append(1)).rejects.toThrow(/sync.*ENOSPC/);
    expect(node.sim.counts.syncs).toBe(syncs);
    node.kill();
    await node.start();
    await node.append(1);
    node.powerCut();
    await node.start();
  });

  test('releases space before a sync can fail, but only once while the node is idle', async () => {
    const node = await CopyOnWriteNode.create({ failsInSync: true });
    node.fill();
    await node.check();
    await node.append(3);
    for (let i = 0; i < 5; i++) {
      node.fill();
      await node.check();
    }
    expect(node.headroomCount).toBe(18);
  });

  test('waits for space that the file system frees late', async () => {
    const node = await CopyOnWriteNode.create();
    const capacityBytes = node.sim.usedBytes;
    node.sim.capacityBytes = 0;
    node.world.after(5000, () => {
      node.sim.capacityBytes = capacityBytes;
    });
    await node.append(1);
    await node.check();
    expect(node.headroomCount, 'it takes back most of what it released').toBeGreaterThan(15);
  });

  test('keeps a snapshot out of the space that was released for the log', async () => {
    const node = await CopyOnWriteNode.create();
    node.fill();
    await node.append(1);
    const snapshot = writeSnapshot(node.wal.snapshots, metaAt(3, 3), utf8('s'));
    await expect(node.done(snapshot)).rejects.toSatisfy(isDiskFull);
    expect(node.sim.freeBytes()).toBeGreaterThan(fileBytes / 2);
  });

  test('says how much space must be freed, including the released headroom', async () => {
    const node = await CopyOnWriteNode.create();
    node.fill();
    await node.append(150);
    node.fill();
    const { freeBytes, neededBytes } = await node.check();
    node.sim.capacityBytes += neededBytes - freeBytes;
    expect(await node.check()).toMatchObject({ freeBytes: limits.diskClearBytes });
    expect(node.headroomCount).toBe(20);
  });

  test('starts a new node after the old one has used the headroom and moved its data aside', async () => {
    const node = await CopyOnWriteNode.create();
    node.fill();
    await expect(node.append(2000)).rejects.toSatisfy(isDiskFull);
    await node.done(node.wal.moveDataAside());
    node.kill();
    node.fill();
    node.lastIndex = 0;
    await node.start();
    expect(node.paths()).toContain('aside/1/node');
  });

  test('deletes other files in order to start if there is no headroom', async () => {
    const node = await CopyOnWriteNode.create();
    node.kill();
    await node.done(node.disk.remove('headroom'));
    node.fill();
    await node.start();
    expect(node.paths()).not.toContain('reserve.start');
  });
});

describe('a copy-on-write disk that is too small for the headroom', () => {
  test('starts a new node and takes a snapshot', async () => {
    const node = await CopyOnWriteNode.create({}, 16 * fileBytes);
    await node.done(writeSnapshot(node.wal.snapshots, metaAt(2, 2), utf8('s')));
    expect(node.headroomCount).toBe(0);
  });

  test('is not filled by it, and gets it once there is space', async () => {
    const node = await CopyOnWriteNode.create({}, limits.diskLowBytes + 16 * fileBytes);
    expect(await node.check()).toMatchObject({ isFull: false, freeBytes: node.sim.freeBytes() });
    node.fill(limits.diskClearBytes + 28 * fileBytes);
    expect(await node.check()).toMatchObject({ isFull: false });
    expect(node.headroomCount).toBe(20);
  });
});

test('other file systems get no headroom', async () => {
  const node = new CopyOnWriteNode(1);
  await node.start();
  await node.check();
  await node.check();
  expect(node.paths()).toContain('reserve');
  expect(node.headroomCount).toBe(0);
});
