// Behaviour shared by the disk and in-memory snapshot stores.
import { beforeEach, describe, expect, test } from 'vitest';
import { logIndex, must, sameBytes, utf8 } from '../../../src/base/index.ts';
import { createMemoryLog } from '../../../src/server/wal/index.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  createWal,
  entry,
  makeHardState,
  metaAt,
  persist,
  readAll,
  writeSnapshot,
} from './support.ts';

describe.each([
  ['the log on disk', () => createWal(memoryDisk())],
  ['memoryLog()', async () => createMemoryLog()],
])('%s', (_, make) => {
  let log;
  let snapshots;

  beforeEach(async () => {
    ({ log, snapshots } = await make());
    const entries = Array.from({ length: 20 }, (__, i) => entry(i + 1, 1, `entry ${i + 1}`));
    await log.save(persist({ hardState: makeHardState(1), entries }));
  });

  const newest = async () => must(await snapshots.openLatest(), 'a snapshot exists');

  test('has no snapshot until one is finished', async () => {
    expect(await snapshots.openLatest()).toBeNull();
    const sink = await snapshots.begin(metaAt(5, 1));
    await sink.write(utf8('half'));
    expect(await snapshots.openLatest()).toBeNull();
    await sink.abort();
    await sink.abort();
    expect(await snapshots.openLatest()).toBeNull();
    await writeSnapshot(snapshots, metaAt(6, 1), utf8('whole'));
    const source = await newest();
    expect(source).toMatchObject({ meta: metaAt(6, 1), sizeBytes: 5 });
    await source.close();
  });

  test('returns the complete body for any read size', async () => {
    const body = Uint8Array.from({ length: 600_001 }, (__, i) => i * 7);
    await writeSnapshot(snapshots, metaAt(2, 1), body, 99_999);
    const source = await newest();
    for (const step of [262_144, 70_000, 1_000_000]) {
      expect(sameBytes(await readAll(source, step), body)).toBe(true);
    }
    expect(await source.read(600_000, 10)).toEqual(body.slice(600_000));
    expect(await source.read(600_001, 10)).toHaveLength(0);
    await source.close();
  });

  test('accepts an empty body', async () => {
    await writeSnapshot(snapshots, metaAt(2, 1), new Uint8Array(0));
    const source = await newest();
    expect(source.sizeBytes).toBe(0);
    expect(await source.read(0, 10)).toHaveLength(0);
    await source.close();
  });

  test('keeps a source readable when a newer snapshot replaces it', async () => {
    await writeSnapshot(snapshots, metaAt(10, 1), utf8('old'));
    const old = await newest();
    await writeSnapshot(snapshots, metaAt(20, 1), utf8('newer'));
    expect(await old.read(0, 10)).toEqual(utf8('old'));
    await old.close();
    const newer = await newest();
    expect(await newer.read(0, 10)).toEqual(utf8('newer'));
    await newer.close();
  });

  test('continues after a snapshot from the leader, and can be stopped twice', async () => {
    await writeSnapshot(snapshots, metaAt(100, 3), utf8('leader'));
    const entries = [entry(101, 3, 'a'), entry(102, 3, 'b')];
    await log.save(persist({ snapshot: metaAt(100, 3), hardState: makeHardState(3), entries }));
    const truncateFrom = logIndex(102);
    await log.save(persist({ truncateFrom, hardState: makeHardState(4), before: at(101, 3) }));
    await log.save(persist({ entries: [entry(102, 4, 'c')] }));
    await log.compact(logIndex(100));
    await log.stop();
    await log.stop();
  });
});
