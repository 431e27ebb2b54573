// Files with correct checksums and malformed contents.
import { describe, expect, test } from 'vitest';
import { truncateKind } from '../../../src/server/wal/format/record.ts';
import { checkDataDir } from '../../../src/server/wal/index.ts';
import { RecordReplay } from '../../../src/server/wal/recovery/replay.ts';
import { regionsOf, reseal } from '../../../tools/fuzz/data-directory.mjs';
import { lineage } from '../../../tools/fuzz/history.mjs';
import { memoryDisk } from '../../support/memory-disk.ts';
import {
  createWal,
  entry,
  makeHardState,
  me,
  metaAt,
  open,
  persist,
  writeSnapshot,
} from './support.ts';

const segment = 'log/00000001.seg';
const snapshot = 'snapshots/0000000000000001-0000000000000001.snap';

/** Returns a disk on which one byte of a region is 0xff. */
async function damaged(path: string, kind: string, index: number, offset: number) {
  const disk = memoryDisk();
  const wal = await createWal(disk);
  await wal.recordBoot(1, 'A'.repeat(16));
  await wal.log.save(
    persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a'), entry(2, 1, 'b')] }),
  );
  await writeSnapshot(wal.snapshots, metaAt(1, 1), Uint8Array.of(1));
  await wal.writeRejoinNote({ lineage, clusterName: 'test', addresses: [], nodeId: me });
  await wal.stop();
  const files = disk.contents();
  const regions = regionsOf(path, files.get(path));
  files.get(path)[regions.filter((it) => it.kind === kind)[index].at + offset] = 0xff;
  reseal(files, new Map([[path, regions]]));
  return memoryDisk(files);
}

async function start(disk) {
  const wal = await open(disk);
  try {
    await wal.readRejoinNote();
    const recovered = await wal.recover();
    await wal.recordBoot(recovered.bootNumber, 'B'.repeat(16));
    return recovered;
  } finally {
    await wal.stop();
  }
}

describe('startup names the file and moves nothing aside', () => {
  test.each([
    ['a node id', 'node', 'envelope', 0, 26],
    ['a cluster id', 'rejoin', 'envelope', 0, 27],
    ['a generation', 'state', 'envelope', 0, 31],
    ['a count of starts', 'starts', 'envelope', 0, 41],
    ['a node id', segment, 'envelope', 0, 26],
    ['a length', snapshot, 'envelope', 1, 31],
    ['the format of an entry', segment, 'record', 1, 40],
    ['the index of an entry', segment, 'record', 1, 48],
    ['the term of an entry', segment, 'record', 1, 56],
  ])('if %s in %s is malformed', async (_, path, kind, index, offset) => {
    const disk = await damaged(path, kind, index, offset);
    const file = kind === 'record' ? 'log' : path;
    if (path !== 'starts') {
      expect(await checkDataDir(disk)).toMatchObject({ verdict: 'unusable', problems: [{ file }] });
    }
    await expect(start(disk)).rejects.toMatchObject({
      code: 'ERR_DISK_CORRUPT',
      damage: { file },
      isUnrecoverable: false,
    });
    expect(await disk.exists('damaged')).toBe(false);
  });
});

test('a truncation from index 0 is reported as corruption', () => {
  const start = { index: 0, term: 0 };
  const record = { kind: truncateKind, index: 0, term: 0, offset: 64 };
  expect(() => new RecordReplay(start, start, 0).apply(record, segment)).toThrow(
    expect.objectContaining({ code: 'ERR_DISK_CORRUPT' }),
  );
});

test('a slot in the ring of recent syncs is ignored if its index is impossible', async () => {
  const { entries } = await start(await damaged(segment, 'slot', 0, 15));
  expect(entries).toEqual([entry(2, 1, 'b')]);
});

test('a check reports a malformed segment in a directory without an identity', async () => {
  const disk = await damaged(segment, 'envelope', 0, 26);
  for (const name of ['node', 'rejoin', 'state', 'starts', 'snapshots']) await disk.remove(name);
  expect(await checkDataDir(disk)).toMatchObject({
    verdict: 'unusable',
    problems: [{ file: segment }],
  });
});

test('a check reports a malformed entry in a directory without a state, and advises no rebuild', async () => {
  const disk = await damaged(segment, 'record', 1, 56);
  for (const name of ['rejoin', 'state']) await disk.remove(name);
  expect(await checkDataDir(disk)).toMatchObject({
    verdict: 'unusable',
    problems: [{ file: 'state' }, { file: 'log' }],
    remedy: null,
  });
});
