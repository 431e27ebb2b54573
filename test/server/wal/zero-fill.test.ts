// @slow
import { expect, test } from 'vitest';
import { allLost, memoryDisk } from '../../support/memory-disk.ts';
import { createWal, entry, makeHardState, open, persist, textIn } from './support.ts';

const segmentBytes = 256 * 1024;
const options = {
  segmentBytes,
  firstSegmentBytes: segmentBytes,
  reserveBytes: 0,
  largeSyncBytes: 2048,
};
const largeBytes = 8000;
const smallBytes = 100;

async function createLog(disk = memoryDisk()) {
  let wal = await createWal(disk, options);
  await wal.log.save(persist({ hardState: makeHardState(1) }));
  const saved = [];
  return {
    /** Saves one entry per sync, and returns what was written meanwhile. */
    async append(count, bytes) {
      const written = { preparedBytes: 0, allocations: 0, syncsWithZeros: 0 };
      disk.watch = (operation) => {
        const [, name, length] = /^write (\S+) at \d+: (\d+)/.exec(operation) ?? [];
        if (operation.startsWith('allocate')) written.allocations++;
        else if (name === 'log/prepared.part') written.preparedBytes += Number(length);
        else if (name?.endsWith('.seg') && length > bytes + 1000) written.syncsWithZeros++;
      };
      for (let i = 0; i < count; i++) {
        saved.push(String(saved.length).padEnd(bytes, 'x'));
        await wal.log.save(persist({ entries: [entry(saved.length, 1, saved.at(-1))] }));
      }
      return written;
    },
    async crashAndVerify() {
      disk.crash(allLost);
      wal = await open(disk, options);
      const { entries, suspect } = await wal.recover();
      expect(entries.map(textIn)).toEqual(saved);
      expect(suspect).toBeNull();
      for (const path of disk.paths().filter((name) => name.endsWith('.seg')))
        expect(disk.peek(path).length).toBe(segmentBytes);
    },
  };
}

test('large syncs go to segments that are allocated but not written', async () => {
  const log = await createLog();
  await log.append(40, largeBytes);
  expect(await log.append(90, largeBytes)).toEqual({
    preparedBytes: 0,
    allocations: 3,
    syncsWithZeros: 0,
  });
  await log.crashAndVerify();
});

test.each([false, true])(
  'small syncs after large ones get zeros (restart: %s)',
  async (restarts) => {
    const log = await createLog();
    await log.append(70, largeBytes);
    if (restarts) await log.crashAndVerify();
    // These fill the rest of the active segment and all of the prepared one, with 8 KiB of zeros at a time.
    const { syncsWithZeros } = await log.append(2500, smallBytes);
    expect(syncsWithZeros).toBeGreaterThan(45);
    expect(syncsWithZeros).toBeLessThan(55);
    expect(await log.append(1200, smallBytes)).toEqual({
      preparedBytes: segmentBytes,
      allocations: 0,
      syncsWithZeros: 0,
    });
    await log.crashAndVerify();
  },
);

test('a segment is filled with zeros if its allocation fails halfway', async () => {
  const disk = memoryDisk();
  const { open: openFile } = disk;
  disk.open = async (path, how) => {
    const file = await openFile(path, how);
    return file && { ...file, tryAllocate: (size) => file.truncate(size / 2).then(() => false) };
  };
  const log = await createLog(disk);
  await log.append(40, largeBytes);
  expect((await log.append(90, largeBytes)).preparedBytes).toBe(3 * segmentBytes);
  await log.crashAndVerify();
});
