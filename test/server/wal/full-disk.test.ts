// A full disk: early detection, and behaviour once the log runs out of space.
import { describe, expect, test } from 'vitest';
import { ClusterError, limits, logIndex, utf8 } from '../../../src/base/index.ts';
import type { Disk } from '../../../src/io/interfaces/index.ts';
import { openWal, type Wal } from '../../../src/server/wal/index.ts';
import { type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  entry,
  identity,
  makeHardState,
  metaAt,
  nextLoopIteration,
  persist,
  recordingLogger,
  small,
  textIn,
  writeSnapshot,
} from './support.ts';

const noSpaceError = (path: string) =>
  new ClusterError('ERR_DISK_FAILED', `Cannot write "${path}": ENOSPC`, {
    cause: Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }),
  });

/** A disk that can be filled. Existing files stay writable, but new ones cannot be allocated. */
class FillableDisk {
  readonly memory: MemoryDisk = memoryDisk();
  freeBytes = 1024 * 1024 * 1024;
  readonly disk: Disk = { ...this.memory, getFreeBytes: async () => this.freeBytes };

  fill(): void {
    this.freeBytes = 0;
    this.memory.watch = (operation) => {
      if (/^write \S+\.part /.test(operation)) throw noSpaceError(operation.split(' ')[1] ?? '');
    };
  }

  clear(): void {
    this.freeBytes = 1024 * 1024 * 1024;
    this.memory.watch = () => {};
  }
}

async function openOn(disk: Disk, logger = recordingLogger()): Promise<Wal> {
  const options = { ...small, reserveBytes: 32 * 1024 };
  const wal = await openWal({ disk, logger, options });
  if (wal.identity === null) await wal.initialiseDirectory(identity);
  await wal.recover();
  // Wait until the second segment is prepared.
  for (let i = 0; i < 8; i++) await nextLoopIteration();
  return wal;
}

/** Each entry takes about a fifth of a segment. */
async function append(wal: Wal, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index++) {
    await wal.log.save(
      persist({
        hardState: index === 1 ? makeHardState(1) : null,
        entries: [entry(index, 1, String(index).padEnd(700, '.'))],
      }),
    );
  }
}

async function checkIsFull(wal: Wal, times = 1): Promise<boolean> {
  let isFull = false;
  for (let i = 0; i < times; i++)
    isFull = (await wal.log.diskMaintenance?.checkSpaceAndRefillReserve())?.isFull ?? false;
  return isFull;
}

describe('a full disk', () => {
  test('deletes the reserve file if there is no space for the lock file at startup', async () => {
    const fillable = new FillableDisk();
    const before = await openOn(fillable.disk);
    await checkIsFull(before, 6);
    await before.stop();
    const { memory } = fillable;
    expect(memory.paths()).toContain('reserve');
    const disk: Disk = {
      ...fillable.disk,
      lock: async (path) => {
        if (memory.paths().includes('reserve')) throw noSpaceError(path);
        return memory.lock(path);
      },
    };
    const wal = await openWal({ disk, logger: recordingLogger() });
    expect(wal.identity).toEqual(identity);
    expect(memory.paths()).not.toContain('reserve');
    await wal.stop();
  });

  test('starts repeatedly although the running node has used its reserve', async () => {
    const fillable = new FillableDisk();
    const { memory } = fillable;
    const before = await openOn(fillable.disk);
    await append(before, 1, 1);
    await checkIsFull(before, 2);
    await before.log.diskMaintenance.releaseReservedSpace();
    await before.stop();
    for (const spent of ['reserve.start', 'log/prepared']) {
      expect(memory.paths()).toContain(spent);
      const lock = async (path: string) => {
        if (memory.paths().includes(spent)) throw noSpaceError(path);
        return memory.lock(path);
      };
      const wal = await openWal({
        disk: { ...fillable.disk, lock },
        logger: recordingLogger(),
        options: small,
      });
      expect((await wal.recover()).entries).toHaveLength(1);
      await wal.stop();
    }
  });

  test('counts a replaced snapshot that is open, and ends its reader when space is short', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    const check = wal.log.diskMaintenance.checkSpaceAndRefillReserve;
    await append(wal, 1, 2);
    await writeSnapshot(wal.snapshots, metaAt(1, 1), utf8('old'));
    const replaced = await wal.snapshots.openLatest();
    await writeSnapshot(wal.snapshots, metaAt(2, 1), utf8('newer'));
    const current = await wal.snapshots.openLatest();
    expect(await check()).toMatchObject({ isShort: false, heldBytes: 3 });
    fillable.freeBytes = limits.diskAlarmBytes - 1;
    expect(await check()).toMatchObject({ isFull: false, isShort: true, heldBytes: 0 });
    await expect(replaced.read(0, 3)).rejects.toMatchObject({ code: 'ERR_OVERLOADED' });
    expect(await current.read(0, 5)).toHaveLength(5);
    expect(await check(2 ** 30)).toMatchObject({ isFull: true, neededBytes: 2 ** 30 });
    await Promise.all([replaced.close(), current.close(), wal.stop()]);
  });

  test('removes nothing if another process holds the lock', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    await checkIsFull(wal, 6);
    const before = fillable.memory.paths();
    expect(before).toContain('reserve');
    await expect(openOn(fillable.disk)).rejects.toMatchObject({ code: 'ERR_LOCKED' });
    expect(fillable.memory.paths()).toEqual(before);
    await wal.stop();
  });

  test('continues the log in the reserve file, then fails without losing data', async () => {
    const fillable = new FillableDisk();
    const logger = recordingLogger();
    let wal = await openOn(fillable.disk, logger);
    expect(await checkIsFull(wal, 6)).toBe(false);
    expect(fillable.memory.peek('reserve')).toHaveLength(32 * 1024);
    fillable.fill();
    expect(await checkIsFull(wal)).toBe(true);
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
    const before = fillable.memory.paths();
    await expect(append(wal, index, index)).rejects.toBe(failure);
    await expect(wal.log.diskMaintenance?.checkSpaceAndRefillReserve()).rejects.toBe(failure);
    expect(fillable.memory.paths()).toEqual(before);
    await wal.stop();
    fillable.clear();
    wal = await openOn(fillable.disk);
    await append(wal, index, index);
    await wal.stop();
    const reopened = await openWal({ disk: fillable.disk, logger, options: small });
    const recovered = await reopened.recover();
    expect(recovered.suspect).toBeNull();
    expect(recovered.entries.map((one) => Number.parseInt(textIn(one), 10))).toEqual(
      Array.from({ length: index }, (_, i) => i + 1),
    );
    await reopened.stop();
  });

  test('removes old segments before using the reserve file or a smaller segment', async () => {
    const fillable = new FillableDisk();
    const { memory } = fillable;
    const options = { ...small, reserveBytes: 32 * 1024, readableBytes: 1024 * 1024 };
    const wal = await openWal({ disk: fillable.disk, logger: recordingLogger(), options });
    await wal.initialiseDirectory(identity);
    await wal.recover();
    await append(wal, 1, 30);
    await writeSnapshot(wal.snapshots, metaAt(30, 1), utf8('s'));
    await wal.log.compact(logIndex(30));
    await checkIsFull(wal, 6);
    const segments = () => memory.paths().filter((path) => path.endsWith('.seg')).length;
    expect(segments()).toBeGreaterThan(5);
    const removed: string[] = [];
    // Writes succeed once the first old segment has been removed.
    memory.watch = (operation) => {
      if (operation.startsWith('remove log/0')) removed.push(operation);
      const isDraft = /^write \S+[.]part /.test(operation);
      if (isDraft && removed.length === 0) throw noSpaceError(operation);
    };
    await append(wal, 31, 45);
    expect(removed.length).toBeGreaterThan(4);
    expect(memory.peek('reserve')).toHaveLength(32 * 1024);
    expect(await checkIsFull(wal)).toBe(false);
    await wal.stop();
  });

  test('is reported as full until enough space is free (hysteresis), and the reserve file is then refilled', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    await checkIsFull(wal, 6);
    expect(await wal.log.diskMaintenance?.releaseReservedSpace()).toBe(true);
    expect(await wal.log.diskMaintenance?.releaseReservedSpace()).toBe(false);
    fillable.freeBytes = limits.diskLowBytes - 1;
    expect(await checkIsFull(wal)).toBe(true);
    fillable.freeBytes = limits.diskClearBytes - 1;
    expect(await checkIsFull(wal)).toBe(true);
    expect(fillable.memory.paths()).not.toContain('reserve');
    fillable.freeBytes = limits.diskClearBytes;
    expect(await checkIsFull(wal)).toBe(false);
    expect(fillable.memory.paths()).toContain('reserve');
    fillable.freeBytes = limits.diskLowBytes;
    expect(await checkIsFull(wal)).toBe(false);
    await wal.stop();
  });

  test('retries preparing a segment once there is space', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    fillable.fill();
    // Move into the prepared segment. There is no space for the one after it.
    await append(wal, 1, 6);
    for (let i = 0; i < 4; i++) await nextLoopIteration();
    fillable.freeBytes = limits.diskClearBytes;
    expect(await checkIsFull(wal), 'a failed allocation overrides the reported free space').toBe(
      true,
    );
    fillable.clear();
    await checkIsFull(wal);
    for (let i = 0; i < 8; i++) await nextLoopIteration();
    expect(await checkIsFull(wal)).toBe(false);
    await append(wal, 7, 30);
    await wal.stop();
  });

  test('stays full until a check finds space, although a segment could be prepared', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    const { isFull } = wal.log.diskMaintenance;
    fillable.fill();
    await append(wal, 1, 6);
    for (let i = 0; i < 4; i++) await nextLoopIteration();
    expect(isFull()).toBe(true);
    fillable.clear();
    await append(wal, 7, 15);
    for (let i = 0; i < 8; i++) await nextLoopIteration();
    expect(isFull()).toBe(true);
    expect(await checkIsFull(wal)).toBe(false);
    await wal.stop();
  });

  test('reports other errors from segment preparation without retrying', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    let tried = 0;
    fillable.memory.watch = (operation) => {
      if (!operation.includes('prepared.part')) return;
      tried++;
      throw new ClusterError('ERR_DISK_FAILED', 'Cannot write "log/prepared.part": EIO');
    };
    await append(wal, 1, 6);
    for (let i = 0; i < 4; i++) await nextLoopIteration();
    await expect(wal.log.diskMaintenance?.checkSpaceAndRefillReserve()).rejects.toThrow('EIO');
    const seen = tried;
    await expect(wal.log.diskMaintenance?.checkSpaceAndRefillReserve()).rejects.toThrow('EIO');
    expect(tried).toBe(seen);
    await wal.stop();
  });

  test('writes a snapshot once there is space, after failing to create its file', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    await append(wal, 1, 3);
    const write = () => writeSnapshot(wal.snapshots, metaAt(3, 1), utf8('s'));
    fillable.memory.watch = (operation) => {
      if (operation === 'create snapshots/next.part') throw noSpaceError(operation);
    };
    await expect(write()).rejects.toThrow('ENOSPC');
    fillable.clear();
    await write();
    expect((await wal.snapshots.openLatest())?.meta).toEqual(metaAt(3, 1));
    await wal.stop();
  });

  test('fails a snapshot that does not fit, and retains the previous one', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    await append(wal, 1, 3);
    await writeSnapshot(wal.snapshots, metaAt(2, 1), utf8('old'));
    fillable.fill();
    await expect(writeSnapshot(wal.snapshots, metaAt(3, 1), utf8('new'))).rejects.toThrow('ENOSPC');
    expect((await wal.snapshots.openLatest())?.meta).toEqual(metaAt(2, 1));
    await wal.stop();
  });

  test('starts without copying damaged files if there is no space for them', async () => {
    const fillable = new FillableDisk();
    const wal = await openOn(fillable.disk);
    await append(wal, 1, 3);
    await wal.stop();
    fillable.memory.rot('log/00000001.seg', 12_288 + 60);
    fillable.memory.watch = (operation) => {
      if (operation.startsWith('write damaged/')) throw noSpaceError('damaged');
    };
    const reopened = await openWal({
      disk: fillable.disk,
      logger: recordingLogger(),
      options: small,
    });
    expect((await reopened.recover()).suspect).toEqual(at(3, 1));
    expect(await fillable.disk.list('damaged')).toEqual([]);
    await reopened.stop();
  });

  test('a new epoch retains every segment that it cannot use, or else removes none', async () => {
    const { disk, memory } = new FillableDisk();
    const wal = await openOn(disk);
    await append(wal, 1, 20);
    await wal.stop();
    const listSegments = async () => (await disk.list('log')).filter((name) => /seg$/.test(name));
    const segments = await listSegments();
    expect(segments.length).toBeGreaterThan(2);
    memory.rot('log/00000001.seg', 12_288 + 60);
    await disk.makeDirectory('damaged');
    for (let n = 0; n < limits.damagedFilesMax; n++)
      await (await disk.open(`damaged/earlier-${n}`, 'create'))?.close();
    const recover = async () => {
      const deps = { disk, logger: recordingLogger(), options: small, rebuildsLostFiles: true };
      const reopened = await openWal(deps);
      await reopened.recover().finally(() => reopened.stop());
    };
    const failWrites = (prefix: string) => (operation: string) => {
      if (operation.startsWith(`write ${prefix}`)) throw noSpaceError(prefix);
    };

    memory.watch = failWrites('damaged/');
    await expect(recover()).rejects.toThrow('ENOSPC');
    expect(await listSegments()).toEqual(segments);

    // Only the first damaged segment needs space.
    memory.watch = failWrites('damaged/00000002');
    await recover();
    const retained = (await disk.list('damaged')).flatMap((name) => name.match(/^\d+\.seg/) ?? []);
    expect(retained).toEqual(segments);
  });
});
