// After a failed write or sync the state on disk is unknown. The log must not retry, and a restart
// must recover from whatever is there (fsyncgate).
import { describe, expect, test } from 'vitest';
import { ClusterError, logIndex, utf8 } from '../../../src/base/index.ts';
import type { Wal } from '../../../src/server/wal/index.ts';
import { allKept, type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';
import {
  createWal,
  entry,
  makeHardState,
  metaAt,
  nextLoopIteration,
  open,
  other,
  persist,
  writeSnapshot,
} from './support.ts';

const diskError = () => new ClusterError('ERR_DISK_FAILED', 'Cannot sync: EIO');

type Change = { readonly name: string; readonly run: (wal: Wal) => Promise<unknown> };

const changes: readonly Change[] = [
  { name: 'saving entries', run: (wal) => save(wal, 3, 'x') },
  { name: 'saving into the next segment', run: (wal) => save(wal, 3, 'x'.repeat(9000)) },
  {
    name: 'saving a vote',
    run: (wal) =>
      wal.log.save(persist({ hardState: makeHardState(2, other), before: entry(2, 1, '') })),
  },
  {
    name: 'a truncation',
    run: (wal) =>
      wal.log.save(persist({ truncateFrom: logIndex(2), entries: [entry(2, 1, 'other')] })),
  },
  { name: 'a compaction', run: (wal) => wal.log.compact(logIndex(2)) },
];

const save = (wal: Wal, index: number, text: string) =>
  wal.log.save(persist({ entries: [entry(index, 1, text)] }));

async function createUsedWal(disk: MemoryDisk): Promise<Wal> {
  const wal = await createWal(disk);
  await wal.log.save(
    persist({
      hardState: makeHardState(1),
      entries: [entry(1, 1, 'a'.repeat(9000)), entry(2, 1, 'b')],
    }),
  );
  await writeSnapshot(wal.snapshots, metaAt(1, 1), utf8('state'));
  for (let i = 0; i < 6; i++) await nextLoopIteration();
  return wal;
}

/** Calls `run` and fails the foreground disk operation numbered `at`. */
async function runWithFailure(disk: MemoryDisk, at: number, run: () => Promise<unknown>) {
  let count = 0;
  let after: string[] = [];
  let failed = false;
  /**
   * The background preallocation of a segment may already be running, and may still sync its
   * directory.
   */
  let naming = false;
  disk.watch = (operation) => {
    if (operation.includes('prepared.part')) {
      naming = operation.startsWith('rename');
      return;
    }
    const isBackground = naming && operation === 'syncDirectory log';
    if (isBackground) naming = false;
    else if (failed) after.push(operation);
    else if (count++ === at) {
      failed = true;
      throw diskError();
    }
  };
  const error = await run().then(
    () => null,
    (thrown: unknown) => thrown,
  );
  for (let i = 0; i < 6; i++) await nextLoopIteration();
  return {
    error,
    failed,
    /** Returns the operations since the failure or the previous call. */
    take: () => {
      const taken = after;
      after = [];
      return taken;
    },
  };
}

describe.each(changes)('$name', ({ run }) => {
  test('fails permanently after an error in any disk operation, and a restart recovers acknowledged data', async () => {
    let operations = 0;
    for (let at = 0; ; at++) {
      const disk = memoryDisk();
      const wal = await createUsedWal(disk);
      const { error, failed, take } = await runWithFailure(disk, at, () => run(wal));
      if (!failed) break;
      operations++;
      expect(error, `operation ${at}`).toMatchObject({ code: 'ERR_DISK_FAILED' });
      // Work that was in progress at the failure must not write anything more.
      expect(take(), `operation ${at}`).toEqual([]);
      for (const again of changes) {
        await expect(again.run(wal), again.name).rejects.toBe(error);
        expect(take(), `${again.name} after operation ${at}`).toEqual([]);
      }
      await wal.stop();
      expect(take().filter((operation) => !operation.startsWith('remove lock'))).toEqual([]);
      disk.crash(allKept);
      disk.watch = () => {};
      const recovered = await (await open(disk)).recover();
      const { term } = recovered.hardState;
      expect([1, 2]).toContain(term);
      expect(recovered.snapshot.index).toBe(1);
      expect(recovered.entries[0]?.index).toBe(2);
    }
    expect(operations).toBeGreaterThan(0);
  });
});

test('does not retry a snapshot after a failed write or sync, and retains the previous one', async () => {
  let operations = 0;
  for (let at = 0; ; at++) {
    const disk = memoryDisk();
    const wal = await createUsedWal(disk);
    const { error, failed, take } = await runWithFailure(disk, at, () =>
      writeSnapshot(wal.snapshots, metaAt(2, 1), utf8('s'.repeat(600_000))),
    );
    if (!failed) break;
    operations++;
    expect(error, `operation ${at}`).toMatchObject({ code: 'ERR_DISK_FAILED' });
    expect(take(), `operation ${at}`).toEqual([]);
    await wal.stop();
    disk.crash(allKept);
    disk.watch = () => {};
    const recovered = await (await open(disk)).recover();
    expect([1, 2]).toContain(recovered.snapshot.index);
    expect(recovered.suspect).toBeNull();
  }
  expect(operations).toBeGreaterThan(5);
});

test('fails to start after a disk error during recovery, and still detects the lost entries on the next start @slow', async () => {
  let operations = 0;
  for (let at = 0; ; at++) {
    const disk = memoryDisk();
    await (await createUsedWal(disk)).stop();
    disk.rot('log/00000002.seg', 12_288 + 50);
    const { error, failed, take } = await runWithFailure(disk, at, async () =>
      (await open(disk)).recover(),
    );
    if (!failed) break;
    operations++;
    expect(error, `operation ${at}`).toMatchObject({ code: 'ERR_DISK_FAILED' });
    expect(take()).toEqual([]);
    disk.crash(allKept);
    disk.watch = () => {};
    const recovered = await (await open(disk)).recover();
    expect(recovered.suspect?.index, `operation ${at}`).toBe(2);
  }
  expect(operations).toBeGreaterThan(4);
});
