// Tests the files that are retained for diagnosis: corrupt files, and trees that differed from the
// majority's.
import { expect, test } from 'vitest';
import { limits, must, utf8 } from '../../../src/base/index.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  createMemoryWal,
  createWal,
  entry,
  makeHardState,
  makeUnreadable,
  metaAt,
  open,
  persist,
  small,
  writeSnapshot,
} from './support.ts';

async function saveDivergedState(
  store: Awaited<ReturnType<typeof open>>['snapshots'],
  index: number,
  text: string,
): Promise<boolean> {
  const sink = (await store.beginDivergedDump?.(metaAt(index, 1))) ?? null;
  if (sink === null) return false;
  await sink.write(utf8(text));
  await sink.finish();
  return true;
}

test('never uses a diverged state as a snapshot, even after a restart', async () => {
  const { disk, wal } = await createMemoryWal();
  await wal.log.save(
    persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a'), entry(2, 1, 'b')] }),
  );
  await writeSnapshot(wal.snapshots, metaAt(1, 1), utf8('right'));
  expect(await saveDivergedState(wal.snapshots, 2, 'wrong')).toBe(true);
  const before = must(await wal.snapshots.openLatest(), 'a snapshot exists');
  expect(before.meta.index).toBe(1);
  await before.close();
  await wal.stop();
  expect(await disk.list('damaged')).toEqual(['state-0000000000000002-0000000000000001.snap']);
  const reopened = await open(disk);
  const recovered = await reopened.recover();
  expect(recovered.snapshot.index).toBe(1);
  expect(recovered.entries.at(-1)?.index).toBe(at(2, 1).index);
  await reopened.stop();
});

test('retains one diverged state per index, up to a limit', async () => {
  const { disk, wal } = await createMemoryWal();
  expect(await saveDivergedState(wal.snapshots, 5, 'one')).toBe(true);
  expect(await saveDivergedState(wal.snapshots, 5, 'two')).toBe(false);
  for (let n = 1; n < limits.divergedStatesMax; n++) {
    expect(await saveDivergedState(wal.snapshots, 5 + n, 'more')).toBe(true);
  }
  expect(await saveDivergedState(wal.snapshots, 50, 'too many')).toBe(false);
  expect((await disk.list('damaged')).length).toBe(limits.divergedStatesMax);
  await wal.stop();
});

test('copies the readable parts of a damaged segment and starts', async () => {
  const disk = memoryDisk();
  const largeSegments = { ...small, segmentBytes: 64 * 1024, firstSegmentBytes: 64 * 1024 };
  const wal = await createWal(disk, largeSegments);
  for (let index = 1; index <= 4; index++) {
    const entries = [entry(index, 1, 'x'.repeat(5000))];
    await wal.log.save(persist({ hardState: index === 1 ? makeHardState(1) : null, entries }));
    if (index === 2) await writeSnapshot(wal.snapshots, metaAt(2, 1), utf8('two'));
  }
  await wal.stop();
  const segment = 'log/00000001.seg';
  // Damage the first page of records, which the snapshot covers, and the last record, as a torn
  // sync would.
  makeUnreadable(disk, segment, 12_288, 16_384);
  disk.rot(segment, disk.peek(segment).lastIndexOf('x'.charCodeAt(0)));
  const reopened = await open(disk, largeSegments);
  const { entries, snapshot, suspect } = await reopened.recover();
  expect([snapshot.index, entries.length, suspect]).toEqual([2, 1, at(4, 1)]);
  expect(disk.paths()).toContain('damaged/00000001.seg-after-sync-3');
  await reopened.stop();
});

test('leaves no file behind if saving a diverged state is aborted', async () => {
  const { disk, wal } = await createMemoryWal();
  const sink = must(
    (await wal.snapshots.beginDivergedDump?.(metaAt(3, 1))) ?? null,
    'the limit is not reached',
  );
  await sink.write(utf8('half'));
  await sink.abort();
  expect(await disk.list('damaged')).toEqual([]);
  await wal.stop();
});
