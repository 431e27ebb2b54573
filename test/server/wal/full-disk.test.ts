// A full disk: early detection, and behaviour once the log runs out of space.
import { describe, expect, test } from 'vitest';
import { ClusterError, limits, logIndex, utf8 } from '../../../src/base/index.ts';
import type { Disk } from '../../../src/io/interfaces/index.ts';
import { openWal, type Wal } from '../../../src/server/wal/index.ts';
import { type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  entry,
  hard,
  identity,
  listener,
  metaAt,
  persist,
  small,
  textIn,
  turnOfTheLoop,
  writeSnapshot,
} from './support.ts';

const noRoom = (path: string) =>
  new ClusterError('ERR_DISK_FAILED', `Cannot write "${path}": ENOSPC`, {
    cause: Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }),
  });

/** A disk that can be filled. Existing files stay writable, but new ones cannot be allocated. */
class Cupboard {
  readonly memory: MemoryDisk = memoryDisk();
  freeBytes = 1024 * 1024 * 1024;
  readonly disk: Disk = { ...this.memory, free: async () => this.freeBytes };

  fill(): void {
    this.freeBytes = 0;
    this.memory.watch = (operation) => {
      if (/^write \S+\.part /.test(operation)) throw noRoom(operation.split(' ')[1] ?? '');
    };
  }

  clear(): void {
    this.freeBytes = 1024 * 1024 * 1024;
    this.memory.watch = () => {};
  }
}

async function openOn(disk: Disk, logger = listener()): Promise<Wal> {
  const options = { ...small, reserveBytes: 32 * 1024 };
  const wal = await openWal({ disk, logger, options });
  if (wal.identity === null) await wal.createIdentity(identity);
  await wal.recover();
  // Wait until the second segment is prepared.
  for (let i = 0; i < 8; i++) await turnOfTheLoop();
  return wal;
}

/** Each entry takes about a fifth of a segment. */
async function append(wal: Wal, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index++) {
    await wal.log.save(
      persist({
        hardState: index === 1 ? hard(1) : null,
        entries: [entry(index, 1, String(index).padEnd(700, '.'))],
      }),
    );
  }
}

async function look(wal: Wal, times = 1): Promise<boolean> {
  let isFull = false;
  for (let i = 0; i < times; i++) isFull = (await wal.log.upkeep?.look())?.isFull ?? false;
  return isFull;
}

describe('a full disk', () => {
  test('frees the reserve if there is no space for the lock at startup', async () => {
    const cupboard = new Cupboard();
    const before = await openOn(cupboard.disk);
    await look(before, 6);
    await before.stop();
    const { memory } = cupboard;
    expect(memory.paths()).toContain('reserve');
    const disk: Disk = {
      ...cupboard.disk,
      lock: async (path) => {
        if (memory.paths().includes('reserve')) throw noRoom(path);
        return memory.lock(path);
      },
    };
    const wal = await openWal({ disk, logger: listener() });
    expect(wal.identity).toEqual(identity);
    expect(memory.paths()).not.toContain('reserve');
    await wal.stop();
  });

  test('removes nothing if another process holds the lock', async () => {
    const cupboard = new Cupboard();
    const wal = await openOn(cupboard.disk);
    await look(wal, 6);
    const before = cupboard.memory.paths();
    expect(before).toContain('reserve');
    await expect(openOn(cupboard.disk)).rejects.toMatchObject({ code: 'ERR_LOCKED' });
    expect(cupboard.memory.paths()).toEqual(before);
    await wal.stop();
  });

  test('continues in the reserve, then fails without losing data', async () => {
    const cupboard = new Cupboard();
    const logger = listener();
    let wal = await openOn(cupboard.disk, logger);
    expect(await look(wal, 6)).toBe(false);
    expect(cupboard.memory.peek('reserve')).toHaveLength(32 * 1024);
    cupboard.fill();
    expect(await look(wal)).toBe(true);
    let index = 0;
    let failure: unknown = null;
    while (failure === null && index < 200) {
      index++;
      failure = await append(wal, index, index).then(
        () => null,
        (error: unknown) => error,
      );
    }
    expect(failure).toMatchObject({ code: 'ERR_DISK_FAILED' });
    // The first segment, the prepared one, and the reserve: 4 KiB, 4 KiB and 20 KiB of records.
    expect(index).toBeGreaterThan(25);
    expect(logger.told.map(({ message }) => message)).toContain(
      'disk is full: the log is using its reserve; free up disk space',
    );
    // The failure is permanent and nothing is retried.
    const before = cupboard.memory.paths();
    await expect(append(wal, index, index)).rejects.toBe(failure);
    await expect(wal.log.upkeep?.look()).rejects.toBe(failure);
    expect(cupboard.memory.paths()).toEqual(before);
    await wal.stop();
    cupboard.clear();
    wal = await openOn(cupboard.disk);
    await append(wal, index, index);
    await wal.stop();
    const again = await openWal({ disk: cupboard.disk, logger, options: small });
    const found = await again.recover();
    expect(found.suspect).toBeNull();
    expect(found.entries.map((one) => Number.parseInt(textIn(one), 10))).toEqual(
      Array.from({ length: index }, (_, i) => i + 1),
    );
    await again.stop();
  });

  test('removes old segments before using the reserve or a smaller segment', async () => {
    const cupboard = new Cupboard();
    const { memory } = cupboard;
    const options = { ...small, reserveBytes: 32 * 1024, readableBytes: 1024 * 1024 };
    const wal = await openWal({ disk: cupboard.disk, logger: listener(), options });
    await wal.createIdentity(identity);
    await wal.recover();
    await append(wal, 1, 30);
    await writeSnapshot(wal.snapshots, metaAt(30, 1), utf8('s'));
    await wal.log.compact(logIndex(30));
    await look(wal, 6);
    const segments = () => memory.paths().filter((path) => path.endsWith('.seg')).length;
    expect(segments()).toBeGreaterThan(5);
    const removed: string[] = [];
    // Writes succeed once the first old segment has been removed.
    memory.watch = (operation) => {
      if (operation.startsWith('remove log/0')) removed.push(operation);
      const isDraft = /^write \S+[.]part /.test(operation);
      if (isDraft && removed.length === 0) throw noRoom(operation);
    };
    await append(wal, 31, 45);
    expect(removed.length).toBeGreaterThan(4);
    expect(memory.peek('reserve')).toHaveLength(32 * 1024);
    expect(await look(wal)).toBe(false);
    await wal.stop();
  });

  test('recovers with hysteresis and refills the reserve', async () => {
    const cupboard = new Cupboard();
    const wal = await openOn(cupboard.disk);
    await look(wal, 6);
    expect(await wal.log.upkeep?.spendReserve()).toBe(true);
    expect(await wal.log.upkeep?.spendReserve()).toBe(false);
    cupboard.freeBytes = limits.diskLowBytes - 1;
    expect(await look(wal)).toBe(true);
    cupboard.freeBytes = limits.diskClearBytes - 1;
    expect(await look(wal)).toBe(true);
    expect(cupboard.memory.paths()).not.toContain('reserve');
    cupboard.freeBytes = limits.diskClearBytes;
    expect(await look(wal)).toBe(false);
    expect(cupboard.memory.paths()).toContain('reserve');
    cupboard.freeBytes = limits.diskLowBytes;
    expect(await look(wal)).toBe(false);
    await wal.stop();
  });

  test('retries preparing a segment once there is space', async () => {
    const cupboard = new Cupboard();
    const wal = await openOn(cupboard.disk);
    cupboard.fill();
    // Move into the prepared segment. There is no space for the one after it.
    await append(wal, 1, 6);
    for (let i = 0; i < 4; i++) await turnOfTheLoop();
    cupboard.freeBytes = limits.diskClearBytes;
    expect(await look(wal), 'a failed allocation overrides the reported free space').toBe(true);
    cupboard.clear();
    await look(wal);
    for (let i = 0; i < 8; i++) await turnOfTheLoop();
    expect(await look(wal)).toBe(false);
    await append(wal, 7, 30);
    await wal.stop();
  });

  test('reports other errors from segment preparation without retrying', async () => {
    const cupboard = new Cupboard();
    const wal = await openOn(cupboard.disk);
    let tried = 0;
    cupboard.memory.watch = (operation) => {
      if (!operation.includes('prepared.part')) return;
      tried++;
      throw new ClusterError('ERR_DISK_FAILED', 'Cannot write "log/prepared.part": EIO');
    };
    await append(wal, 1, 6);
    for (let i = 0; i < 4; i++) await turnOfTheLoop();
    await expect(wal.log.upkeep?.look()).rejects.toThrow('EIO');
    const seen = tried;
    await expect(wal.log.upkeep?.look()).rejects.toThrow('EIO');
    expect(tried).toBe(seen);
    await wal.stop();
  });

  test('writes a snapshot once there is space, after failing to create its file', async () => {
    const cupboard = new Cupboard();
    const wal = await openOn(cupboard.disk);
    await append(wal, 1, 3);
    const write = () => writeSnapshot(wal.snapshots, metaAt(3, 1), utf8('s'));
    cupboard.memory.watch = (operation) => {
      if (operation === 'create snapshots/next.part') throw noRoom(operation);
    };
    await expect(write()).rejects.toThrow('ENOSPC');
    cupboard.clear();
    await write();
    expect((await wal.snapshots.newest())?.meta).toEqual(metaAt(3, 1));
    await wal.stop();
  });

  test('starts without copying damaged files if there is no space for them', async () => {
    const cupboard = new Cupboard();
    const wal = await openOn(cupboard.disk);
    await append(wal, 1, 3);
    await wal.stop();
    cupboard.memory.rot('log/00000001.seg', 12_288 + 60);
    cupboard.memory.watch = (operation) => {
      if (operation.startsWith('write damaged/')) throw noRoom('damaged');
    };
    const again = await openWal({
      disk: cupboard.disk,
      logger: listener(),
      options: small,
    });
    expect((await again.recover()).suspect).toEqual(at(3, 1));
    expect(await cupboard.disk.list('damaged')).toEqual([]);
    await again.stop();
  });
});
