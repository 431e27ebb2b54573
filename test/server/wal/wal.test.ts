import { crc32 } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { clusterId, logIndex, must, sameBytes, utf8 } from '../../../src/base/index.ts';
import { snapshotPath } from '../../../src/server/wal/format/layout.ts';
import { openWal, type RejoinNote } from '../../../src/server/wal/index.ts';
import { allKept, allLost, memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  createMemoryWal,
  createWal,
  entry,
  identity,
  makeHardState,
  me,
  metaAt,
  open,
  other,
  persist,
  readAll,
  recordingLogger,
  small,
  textIn,
  writeSnapshot,
} from './support.ts';

const lineage = { clusterId: clusterId('CLUSTERAAAAAAAAA'), epoch: 1, epochId: '' };

describe('openWal()', () => {
  test('rejects a locked directory, and opens it once the lock is released', async () => {
    const disk = memoryDisk();
    const wal = await open(disk);
    await expect(open(disk)).rejects.toMatchObject({ code: 'ERR_LOCKED' });
    await wal.stop();
    await wal.stop();
    await (await open(disk)).stop();
  });

  test('releases the lock if the directory is unreadable', async () => {
    const disk = memoryDisk();
    await (await createWal(disk)).stop();
    disk.rot('node', 30);
    await expect(open(disk)).rejects.toMatchObject({ code: 'ERR_DISK_CORRUPT' });
    await expect(open(disk)).rejects.toThrow('Cannot read "node" at byte 0');
  });

  test('rejects a segment size below the minimum', async () => {
    const options = { segmentBytes: 8192 };
    const opening = openWal({ disk: memoryDisk(), logger: recordingLogger(), options });
    await expect(opening).rejects.toThrow('at least 16384 bytes');
  });
});

describe('the identity', () => {
  test('survives a power failure, including updates', async () => {
    const disk = memoryDisk();
    const wal = await open(disk);
    expect(wal.identity).toBeNull();
    await wal.initialiseDirectory(identity);
    disk.crash(allLost);
    const reopened = await open(disk);
    expect(reopened.identity).toEqual(identity);
    await reopened.updateIdentity({ lineage });
    disk.crash(allLost);
    expect((await open(disk)).identity).toEqual({ ...identity, lineage });
  });

  test('is not recreated over an existing log', async () => {
    const { disk, wal } = await createMemoryWal();
    await wal.log.save(persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a')] }));
    await wal.stop();
    await disk.remove('node');
    const unknown = await open(disk);
    expect(unknown.identity).toBeNull();
    await expect(unknown.initialiseDirectory(identity)).rejects.toMatchObject({
      code: 'ERR_DISK_CORRUPT',
    });
    expect(disk.paths()).toContain('log/00000001.seg');
  });

  test("rejects another node's segments and state", async () => {
    const [mine, theirs] = [memoryDisk(), memoryDisk()];
    await (await createWal(mine)).stop();
    const wal = await open(theirs);
    await wal.initialiseDirectory({ ...identity, nodeId: other });
    await wal.stop();
    const move = async (path: string) => {
      const file = must(await mine.open(path, 'write'), 'the file exists');
      await file.write(0, [theirs.peek(path)]);
      await file.close();
    };
    await move('log/00000001.seg');
    await expect((await open(mine)).recover()).rejects.toThrow(`a log of node ${me}`);
    mine.crash(allKept);
    await move('state');
    await expect((await open(mine)).recover()).rejects.toThrow(`the state of node ${other}`);
  });

  test("moves another node's snapshot aside and recovers from the log", async () => {
    const theirs = memoryDisk();
    const wal = await open(theirs);
    await wal.initialiseDirectory({ ...identity, nodeId: other });
    await wal.recover();
    await wal.log.save(persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'theirs')] }));
    await writeSnapshot(wal.snapshots, metaAt(1, 1), utf8('theirs'));
    const { disk, wal: before } = await createMemoryWal();
    await before.log.save(persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'mine')] }));
    await before.stop();
    const path = snapshotPath(1, 1);
    const file = must(await disk.open(path, 'create'), 'the file was created');
    await file.write(0, [theirs.peek(path)]);
    await file.close();
    const logger = recordingLogger();
    const { snapshot, entries } = await (await open(disk, small, logger)).recover();
    expect([snapshot.index, entries.map(textIn)]).toEqual([0, ['mine']]);
    expect(logger.told).toContainEqual({ level: 'error', message: 'snapshot is damaged' });
  });
});

describe('a removed node', () => {
  const note: RejoinNote = {
    lineage,
    clusterName: 'test',
    addresses: ['127.0.0.1:8046', 'host:1'],
    nodeId: other,
  };

  test('reads its rejoin note after a crash and clears it durably', async () => {
    const { disk, wal } = await createMemoryWal();
    expect(await wal.readRejoinNote()).toBeNull();
    await wal.writeRejoinNote(note);
    disk.crash(allLost);
    const reopened = await open(disk);
    expect(await reopened.readRejoinNote()).toEqual(note);
    await reopened.clearRejoinNote();
    disk.crash(allLost);
    expect(await (await open(disk)).readRejoinNote()).toBeNull();
  });

  test('moves all its data aside despite a power failure at any step', async () => {
    for (let operations = 0; operations < 15; operations++) {
      const { disk, wal } = await createMemoryWal();
      await wal.log.save(persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a')] }));
      await wal.writeRejoinNote(note);
      let left = operations;
      disk.watch = () => {
        if (left-- <= 0) throw new Error('power cut');
      };
      await wal.moveDataAside().catch(() => undefined);
      disk.watch = () => {};
      disk.crash(operations % 2 === 0 ? allKept : allLost);
      const reopened = await open(disk);
      const recovered = must(await reopened.readRejoinNote(), 'the note survives');
      expect([null, me]).toContain(reopened.identity?.nodeId ?? null);
      await reopened.moveDataAside();
      await reopened.initialiseDirectory({
        ...identity,
        nodeId: recovered.nodeId,
        lineage: recovered.lineage,
      });
      await reopened.recover();
      const aside = disk.paths().filter((path) => path.startsWith('aside/'));
      expect(aside).toContain('aside/1/node');
      expect(aside).toContain('aside/1/state');
      expect(aside).toContain('aside/1/log/00000001.seg');
      expect(aside.every((path) => path.startsWith('aside/1/'))).toBe(true);
    }
  });

  test('moves its data aside even if a start was interrupted after the previous removal', async () => {
    const { disk, wal } = await createMemoryWal();
    await wal.moveDataAside();
    await disk.makeDirectory('aside/2/log');
    await wal.initialiseDirectory(identity);
    await wal.moveDataAside();
    expect(disk.paths()).toContain('aside/3/log/00000001.seg');
  });

  test('continues in the same process and uses a new directory for each removal', async () => {
    const { disk, wal } = await createMemoryWal();
    for (const n of [1, 2]) {
      await wal.moveDataAside();
      expect(wal.identity).toBeNull();
      expect(disk.paths()).toContain(`aside/${n}/node`);
      await wal.initialiseDirectory(identity);
      expect((await wal.recover()).bootNumber).toBe(1);
    }
  });
});

describe('the log', () => {
  test('stores a record larger than a segment', async () => {
    const { disk, wal } = await createMemoryWal();
    const large = 'x'.repeat(3 * small.segmentBytes);
    const entries = [entry(1, 1, 'a'), entry(2, 1, large), entry(3, 1, 'b')];
    await wal.log.save(persist({ hardState: makeHardState(1), entries }));
    await wal.log.save(persist({ entries: [entry(4, 1, large), entry(5, 1, 'c')] }));
    disk.crash(allLost);
    const recovered = await (await open(disk)).recover();
    expect(recovered.entries.map(textIn)).toEqual(['a', large, 'b', large, 'c']);
  });

  test('stores a batch that is too large for one sync, with entries of varied sizes @slow', async () => {
    const disk = memoryDisk();
    const sizes = { segmentBytes: 32 * 1024 * 1024, firstSegmentBytes: 1024 * 1024 };
    const wal = await createWal(disk, sizes);
    const bodies = Array.from({ length: 64 }, (_, i) => String(i % 10).repeat(i * 9973));
    const entries = bodies.map((body, i) => entry(i + 1, 1, body));
    await wal.log.save(persist({ hardState: makeHardState(1), entries }));
    disk.crash(allLost);
    const recovered = await (await open(disk, sizes)).recover();
    expect(recovered.entries.map(textIn)).toEqual(bodies);
  });

  test('rejects all further writes after a disk error', async () => {
    const { disk, wal } = await createMemoryWal();
    const save = (index: number) =>
      wal.log.save(persist({ hardState: makeHardState(1), entries: [entry(index, 1, 'a')] }));
    await save(1);
    disk.watch = (operation) => {
      if (operation.startsWith('sync log')) throw new Error('EIO');
    };
    await expect(save(2)).rejects.toThrow('EIO');
    disk.watch = () => {};
    await expect(save(2)).rejects.toThrow('EIO');
    await expect(wal.log.compact(logIndex(1))).rejects.toThrow('EIO');
  });

  test('rejects an entry whose term is higher than the saved current term', async () => {
    const wal = await createWal(memoryDisk());
    const saving = wal.log.save(persist({ entries: [entry(1, 1, 'a')] }));
    await expect(saving).rejects.toThrow('R2');
  });

  test('rejects an entry that would leave a gap', async () => {
    const wal = await createWal(memoryDisk());
    await wal.log.save(persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a')] }));
    await expect(wal.log.save(persist({ entries: [entry(3, 1, 'b')] }))).rejects.toThrow(
      'must be consecutive',
    );
  });

  test('rejects a decreasing term', async () => {
    const wal = await createWal(memoryDisk());
    await wal.log.save(persist({ hardState: makeHardState(5) }));
    await expect(wal.log.save(persist({ hardState: makeHardState(4) }))).rejects.toThrow('R3');
  });

  test('reports a lost vote if the log is ahead of the stored term', async () => {
    const { disk, wal } = await createMemoryWal();
    const before = disk.peek('state');
    await wal.log.save(persist({ hardState: makeHardState(9), entries: [entry(1, 9, 'a')] }));
    await wal.stop();
    const state = must(await disk.open('state', 'write'), 'the file exists');
    await state.write(0, [before]);
    await expect((await open(disk)).recover()).rejects.toThrow('must not restart under its id');
  });

  test('marks the node as possibly missing acknowledged entries if a middle segment is missing', async () => {
    const { disk, wal } = await createMemoryWal();
    const entries = [1, 2, 3, 4].map((i) => entry(i, 1, 'x'.repeat(3000)));
    await wal.log.save(persist({ hardState: makeHardState(1), entries }));
    await wal.stop();
    await disk.remove('log/00000002.seg');
    const logger = recordingLogger();
    const recovered = await (await open(disk, small, logger)).recover();
    expect(recovered.entries.map(({ index }) => index)).toEqual([1]);
    expect(recovered.suspect).toEqual(at(4, 1));
    expect(logger.told).toContainEqual({
      level: 'error',
      message: 'log is damaged: durable entries cannot be read',
    });
  });

  test('reports data loss if the log starts after the latest snapshot', async () => {
    const { disk, wal } = await createMemoryWal();
    const entries = [1, 2, 3, 4].map((i) => entry(i, 1, 'x'.repeat(3000)));
    await wal.log.save(persist({ hardState: makeHardState(1), entries }));
    await wal.stop();
    await disk.remove('log/00000001.seg');
    const reopened = await open(disk);
    await expect(reopened.recover()).rejects.toThrow('a log that starts at index 1');
    await expect(reopened.recover()).rejects.toThrow('some data of this node is lost');
  });

  test('rejects the format of a later release', async () => {
    const disk = memoryDisk();
    await (await createWal(disk)).stop();
    const file = must(await disk.open('node', 'write'), 'the file exists');
    const bytes = disk.peek('node');
    const view = new DataView(bytes.buffer);
    view.setUint32(8, 99, true);
    view.setUint32(16, crc32(bytes.subarray(24), crc32(bytes.subarray(0, 16))), true);
    await file.write(0, [bytes]);
    await expect(open(disk)).rejects.toThrow('format version 99, which this release does not know');
  });

  test('does not mistake record bytes inside a value for a record', async () => {
    const { disk, wal } = await createMemoryWal();
    await wal.log.save(persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a')] }));
    await wal.log.save(persist({ entries: [entry(2, 1, 'b')] }));
    const stored = disk.peek('log/00000001.seg').slice(12_288, 12_288 + 360);
    // A client stores a copy of a WAL as a value, and the power fails during the save.
    const other = memoryDisk();
    const theirs = await open(other);
    await theirs.initialiseDirectory({ ...identity, lineage });
    await theirs.recover();
    const value = { ...entry(1, 1, ''), kind: 'command' as const, bytes: stored };
    other.watch = (operation) => {
      if (operation.startsWith('write log') && operation.endsWith(': 40'))
        throw new Error('power cut');
    };
    const saving = theirs.log.save(persist({ hardState: makeHardState(1), entries: [value] }));
    await expect(saving).rejects.toThrow('power cut');
    other.watch = () => {};
    other.crash(allKept);
    other.rot('log/00000001.seg', 12_288);
    const recovered = await (await open(other)).recover();
    expect(recovered.suspect).toBeNull();
    expect(recovered.entries).toEqual([]);
  });
});

describe('snapshots', () => {
  test('survive a power failure, while unfinished ones are removed', async () => {
    const { disk, wal } = await createMemoryWal();
    await wal.log.save(
      persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a'), entry(2, 1, 'b')] }),
    );
    const body = new Uint8Array(5_000_000).map((_, i) => (i * 31) >>> 3);
    await writeSnapshot(wal.snapshots, metaAt(1, 1), body);
    const draft = await wal.snapshots.begin(metaAt(2, 1));
    await draft.write(body);
    disk.crash(allLost);
    const reopened = await open(disk);
    const recovered = await reopened.recover();
    expect(recovered.snapshot).toEqual(metaAt(1, 1));
    expect(recovered.entries.map(textIn)).toEqual(['b']);
    const source = must(await reopened.snapshots.openLatest(), 'the snapshot is durable');
    expect(sameBytes(await readAll(source), body)).toBe(true);
    expect(disk.paths().some((path) => path.endsWith('.part'))).toBe(false);
  });

  test('fall back to the previous one if the latest is truncated', async () => {
    const { disk, wal } = await createMemoryWal();
    await wal.log.save(
      persist({ hardState: makeHardState(1), entries: [entry(1, 1, 'a'), entry(2, 1, 'b')] }),
    );
    await writeSnapshot(wal.snapshots, metaAt(1, 1), utf8('one'));
    await wal.stop();
    const whole = disk.peek('snapshots/0000000000000001-0000000000000001.snap');
    const name = 'snapshots/0000000000000002-0000000000000001.snap';
    const file = must(await disk.open(name, 'create'), 'a created file is open');
    await file.write(0, [whole.subarray(0, whole.length - 5)]);
    const recovered = await (await open(disk)).recover();
    expect(recovered.snapshot.index).toBe(1);
  });

  test('stay valid after the log is restarted and compacted', async () => {
    const { disk, wal } = await createMemoryWal();
    await writeSnapshot(wal.snapshots, metaAt(10, 2), utf8('leader'));
    const entries = [11, 12, 13, 14].map((i) => entry(i, 2, 'x'.repeat(3000)));
    await wal.log.save(persist({ snapshot: metaAt(10, 2), hardState: makeHardState(2), entries }));
    await writeSnapshot(wal.snapshots, metaAt(13, 2), utf8('own'));
    await wal.log.compact(logIndex(13));
    disk.crash(allLost);
    const recovered = await (await open(disk)).recover();
    expect(recovered.snapshot).toEqual(metaAt(13, 2));
    expect(recovered.entries.map(({ index }) => index)).toEqual([14]);
    expect(recovered.hardState).toEqual(makeHardState(2));
    expect(at(14, 2).index).toBe(14);
  });
});
