// Compares reads from the segment files with a plain list of the committed entries.
import { beforeEach, describe, expect, test } from 'vitest';
import { type LogIndex, logIndex, must, type Prng, prng, utf8 } from '../../../src/base/index.ts';
import type { Entry, Position } from '../../../src/core/raft/index.ts';
import type { Disk, LogPiece } from '../../../src/io/interfaces/index.ts';
import { decodeEntry } from '../../../src/protocol/index.ts';
import { checkFolder, openWal, type Wal } from '../../../src/server/wal/index.ts';
import { decodeNext, encodeNext } from '../../../src/server/wal/segment.ts';
import { allLost, byChance, type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';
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
  writeSnapshot,
} from './support.ts';

const origin = at(0, 0);

/** A log together with a model of its contents and commit index. */
class Shelf {
  readonly memory: MemoryDisk = memoryDisk();
  readonly disk: Disk;
  readonly readableBytes: number;
  freeBytes: number | null = null;
  wal!: Wal;
  /** The expected entries from index 1. The array has holes before a snapshot from the leader. */
  entries: Entry[] = [];
  committed = 0;
  term = 0;

  constructor(readableBytes = 10 * 1024 * 1024) {
    this.readableBytes = readableBytes;
    this.disk = { ...this.memory, free: async () => this.freeBytes };
  }

  async open(): Promise<void> {
    const options = { ...small, readableBytes: this.readableBytes };
    this.wal = await openWal({ disk: this.disk, logger: listener(), options });
    if (this.wal.identity === null) await this.wal.createIdentity(identity);
    const { entries, snapshot } = await this.wal.recover();
    this.entries.length = snapshot.index;
    this.entries.push(...entries);
  }

  async restart(): Promise<void> {
    await this.wal.stop();
    await this.open();
  }

  get last(): number {
    return this.entries.length;
  }

  positionAt(index: number): Position {
    return index === 0 ? origin : at(index, must(this.entries[index - 1], 'held').term);
  }

  /** Replaces the entries after `from`. */
  async write(texts: readonly string[], from = this.last): Promise<void> {
    const truncateFrom = from < this.last ? logIndex(from + 1) : null;
    this.term = Math.max(this.term, 1);
    const entries = texts.map((text, i) => entry(from + 1 + i, this.term, text));
    const before = this.positionAt(from);
    const hardState = hard(this.term);
    await this.wal.log.save(persist({ hardState, truncateFrom, entries, before }));
    this.entries.length = from;
    this.entries.push(...entries);
  }

  async compact(index: number): Promise<void> {
    await writeSnapshot(this.wal.snapshots, metaAt(index, this.positionAt(index).term), utf8('s'));
    await this.wal.log.compact(logIndex(index));
  }

  async read(after: Position, bytesMax = 1000, through = this.committed): Promise<LogPiece> {
    const { log } = this.wal;
    return must(log.read?.(after, logIndex(through), bytesMax), 'the log supports reads');
  }

  /** Reads batch by batch to the end. */
  async readAll(from: Position, bytesMax = 5000): Promise<string[] | string> {
    const found: string[] = [];
    for (let after = from; ; ) {
      const piece = await this.read(after, bytesMax);
      if (piece.kind !== 'entries') return piece.kind;
      const last = piece.entries.at(-1);
      if (last === undefined) return found;
      found.push(...piece.entries.map((bytes) => textIn(decodeEntry(bytes))));
      after = decodeEntry(last);
    }
  }

  segments(): readonly string[] {
    return this.memory.paths().filter((path) => path.endsWith('.seg'));
  }
}

const texts = (from: number, to: number, bytes = 700): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => `${from + i}`.padEnd(bytes, '.'));

describe('reading the log', () => {
  let shelf: Shelf;

  beforeEach(async () => {
    shelf = new Shelf();
    await shelf.open();
    for (let i = 1; i <= 60; i++) await shelf.write(texts(i, i));
    shelf.committed = 60;
  });

  test('returns committed entries in batches from any position, before and after a restart', async () => {
    await shelf.compact(50);
    expect(shelf.segments().length).toBeGreaterThan(8);
    for (const look of ['before', 'after a restart', 'once more']) {
      expect(await shelf.readAll(origin), look).toEqual(texts(1, 60));
      expect(await shelf.readAll(at(33, 1)), look).toEqual(texts(34, 60));
      expect(await shelf.readAll(at(60, 1)), look).toEqual([]);
      if (look === 'before') await shelf.restart();
    }
  });

  test('returns about the requested number of bytes, and at least one entry', async () => {
    const count = async (bytesMax: number) => {
      const piece = await shelf.read(at(1, 1), bytesMax);
      return piece.kind === 'entries' ? piece.entries.length : piece.kind;
    };
    expect(await count(1)).toBe(1);
    expect(await count(1500)).toBe(2);
    expect(await shelf.read(at(1, 1), 1, 1)).toEqual({ kind: 'entries', entries: [] });
    expect(await shelf.read(at(9, 7), 1, 5)).toEqual({ kind: 'entries', entries: [] });
  });

  test('detects a diverged position, even in compacted segments', async () => {
    expect(await shelf.read(at(20, 2))).toEqual({ kind: 'diverged' });
    await shelf.compact(55);
    expect(await shelf.read(at(20, 2))).toEqual({ kind: 'diverged' });
    await shelf.restart();
    expect(await shelf.read(at(20, 2))).toEqual({ kind: 'diverged' });
    expect(await shelf.read(at(60, 2))).toEqual({ kind: 'diverged' });
  });

  test('omits entries that were later truncated', async () => {
    shelf.term = 2;
    await shelf.write(texts(101, 130), 30);
    shelf.committed = shelf.last;
    const expected = [...texts(1, 30), ...texts(101, 130)];
    expect(await shelf.readAll(origin)).toEqual(expected);
    await shelf.compact(55);
    await shelf.restart();
    expect(await shelf.readAll(origin)).toEqual(expected);
    expect(await shelf.read(at(31, 1))).toEqual({ kind: 'diverged' });
  });

  test('starts at the snapshot received from a leader', async () => {
    await writeSnapshot(shelf.wal.snapshots, metaAt(500, 3), utf8('leader'));
    const entries = [entry(501, 3, 'after it')];
    await shelf.wal.log.save(persist({ snapshot: metaAt(500, 3), hardState: hard(3), entries }));
    shelf.committed = 501;
    expect(await shelf.readAll(at(60, 1))).toBe('compacted');
    expect(await shelf.readAll(at(500, 3))).toEqual(['after it']);
    expect(shelf.segments()).toHaveLength(1);
  });

  test('removes the oldest segments beyond the limit and reports them as compacted', async () => {
    const tight = new Shelf(4 * small.segmentBytes);
    await tight.open();
    await tight.write(texts(1, 60));
    tight.committed = 60;
    await tight.compact(60);
    expect(tight.segments()).toHaveLength(5);
    expect(await tight.readAll(origin)).toBe('compacted');
    const first = (await tight.readAll(at(50, 1))) as string[];
    expect(first).toEqual(texts(51, 60));
  });

  test('frees old segments when disk space is short', async () => {
    await shelf.compact(60);
    const before = shelf.segments().length;
    shelf.freeBytes = 10 * small.segmentBytes;
    await shelf.wal.log.upkeep?.look();
    expect(shelf.segments().length).toBeLessThan(before);
    shelf.freeBytes = null;
    await shelf.wal.log.upkeep?.look();
    expect(shelf.segments().length).toBeGreaterThan(1);
    expect(await shelf.wal.log.upkeep?.spendReserve()).toBe(true);
    expect(shelf.segments()).toHaveLength(1);
  });

  test('reports a corrupt segment as compacted without failing the log', async () => {
    await shelf.compact(60);
    await shelf.restart();
    const rotten = must(shelf.segments()[3], 'the segment exists');
    shelf.memory.rot(rotten, 12_288 + 100);
    expect(await shelf.readAll(origin)).toBe('compacted');
    expect(await shelf.readAll(at(50, 1))).toEqual(texts(51, 60));
    await shelf.write(texts(61, 61));
    await shelf.compact(61);
    expect(shelf.segments()).not.toContain(rotten);
  });

  test('starts after segments whose marker lacks the lowest index', async () => {
    await shelf.compact(60);
    const [first = '', ...others] = shelf.segments();
    const last = must(others.at(-1), 'the segment exists');
    await shelf.wal.stop();
    const file = must(
      await shelf.disk.open(must(others[3], 'the segment exists'), 'write'),
      'the file exists',
    );
    // The marker as 0.1.0 wrote it, with only the segment number.
    const block = await file.read(0, 4096);
    const { number } = must(decodeNext(block), 'the segment has a marker');
    await file.write(3584, [encodeNext({ number, lowest: null })]);
    await file.close();
    await shelf.open();
    expect(await shelf.readAll(origin)).toBe('compacted');
    expect(await shelf.readAll(at(50, 1))).toEqual(texts(51, 60));
    await shelf.write(texts(61, 61));
    await shelf.compact(61);
    expect(shelf.segments()).not.toContain(first);
    expect(shelf.segments()).toContain(last);
  });

  test('checks a directory with old segments as sound and lists them', async () => {
    await shelf.compact(60);
    await shelf.wal.stop();
    const { verdict, segments } = await checkFolder(shelf.disk);
    expect(verdict).toBe('sound');
    expect(segments.map(({ path }) => path)).toEqual(shelf.segments());
    expect(segments[0]).toMatchObject({ from: origin, to: segments[1]?.from });
  });

  test('reports a segment that is removed during a read as compacted', async () => {
    await shelf.compact(60);
    const reads = Array.from({ length: 30 }, (_, i) => shelf.read(at(i + 1, 1)));
    await shelf.wal.log.upkeep?.spendReserve();
    for (const { kind } of await Promise.all(reads)) {
      expect(['entries', 'compacted']).toContain(kind);
    }
    expect(await shelf.read(at(1, 1))).toEqual({ kind: 'compacted' });
  });

  test('waits for pending reads on stop and serves no new ones', async () => {
    const { log } = shelf.wal;
    const read = () => log.read?.(at(1, 1), logIndex(60), 1000);
    let ended = false;
    void read()?.then(() => {
      ended = true;
    });
    await shelf.wal.stop();
    expect(ended).toBe(true);
    expect(await read()).toEqual({ kind: 'compacted' });
  });

  test('reads few extra bytes for a sequential reader', async () => {
    const long = new Shelf();
    const options = { segmentBytes: 2 ** 21, firstSegmentBytes: 2 ** 21, readableBytes: 2 ** 30 };
    let read = 0;
    const counted: Disk = {
      ...long.memory,
      open: async (path, how) => {
        const file = await long.memory.open(path, how);
        if (file === null || how !== 'read') return file;
        const counting = async (position: number, length: number) => {
          const bytes = await file.read(position, length);
          read += bytes.length;
          return bytes;
        };
        return { ...file, read: counting };
      },
    };
    const openLong = async () => {
      long.wal = await openWal({ disk: counted, logger: listener(), options });
      if (long.wal.identity === null) await long.wal.createIdentity(identity);
      await long.wal.recover();
    };
    await openLong();
    for (let i = 0; i < 400; i++) await long.write(texts(i * 10 + 1, i * 10 + 10, 1000));
    long.committed = 4000;
    await long.compact(4000);
    await long.wal.stop();
    await openLong();
    read = 0;
    expect(await long.readAll(origin, 100_000)).toHaveLength(4000);
    // Each closed segment is read twice: once to index it and once to serve it.
    expect(read).toBeLessThan(4 * 4000 * 1000);
  });
});

/**
 * Runs random appends, truncations, snapshots from a leader, compactions, restarts and power
 * failures, reading after each.
 */
async function live(chance: Prng): Promise<void> {
  const shelf = new Shelf(chance.below(3) === 0 ? 5 * small.segmentBytes : undefined);
  await shelf.open();
  let served = 0;
  for (let step = 0; step < 60; step++) {
    const kind = chance.below(20);
    const many = texts(step * 100, step * 100 + chance.below(12), 1 + chance.below(1500));
    if (kind < 10) await shelf.write(many);
    else if (kind < 13) {
      shelf.term++;
      const tail = shelf.last - shelf.committed;
      await shelf.write(many, shelf.last - chance.below(tail + 1));
    } else if (kind < 16 && shelf.committed > 0) {
      const index = shelf.committed - chance.below(Math.min(shelf.committed, 3));
      if (shelf.entries[index - 1] !== undefined) await shelf.compact(index);
    } else if (kind === 16) await shelf.restart();
    else if (kind === 17) {
      shelf.memory.crash(chance.below(2) === 0 ? allLost : byChance(chance));
      await shelf.open();
    } else if (kind === 18 && chance.below(4) === 0) await install(shelf);
    if (chance.below(2) === 0) {
      shelf.committed += chance.below(shelf.last - shelf.committed + 1);
    }
    for (let reader = 0; reader < 4; reader++) served += await readOnce(shelf, chance);
  }
  await shelf.wal.stop();
  expect(served, 'some entries were read').toBeGreaterThan(0);
}

/** Installs a leader's snapshot beyond the end of the log. */
async function install(shelf: Shelf): Promise<void> {
  const index = shelf.last + 5;
  shelf.term++;
  const meta = metaAt(index, shelf.term);
  await writeSnapshot(shelf.wal.snapshots, meta, utf8('leader'));
  await shelf.wal.log.save(persist({ snapshot: meta, hardState: hard(shelf.term) }));
  shelf.entries = [];
  shelf.entries.length = index - 1;
  shelf.entries.push(entry(index, shelf.term, 'in the snapshot'));
  shelf.committed = index;
}

async function readOnce(shelf: Shelf, chance: Prng): Promise<number> {
  const index = chance.below(shelf.committed + 1);
  const held = index === 0 ? origin : shelf.entries[index - 1];
  const term = held?.term ?? 1;
  const isElsewhere = chance.below(5) === 0;
  const through: LogIndex = logIndex(shelf.committed);
  const after = at(index, isElsewhere ? term + 1 : term);
  const piece = await shelf.read(after, 1 + chance.below(20_000), through);
  if (piece.kind === 'compacted') return 0;
  expect(piece.kind).toBe(isElsewhere ? 'diverged' : 'entries');
  if (piece.kind !== 'entries') return 0;
  const found = piece.entries.map((bytes) => decodeEntry(bytes));
  const inWords = (one: Entry) => `${one.index}/${one.term} ${textIn(one)}`;
  const expected = shelf.entries.slice(index, index + found.length);
  expect(found.map(inWords).join()).toBe(expected.map(inWords).join());
  expect(found.length > 0).toBe(index < shelf.committed);
  return found.length;
}

test.each(Array.from({ length: 30 }, (_, i) => i + 1))(
  'returns committed entries under random operations: seed %i',
  (seed) => live(prng(seed)),
);
