// The scrubber detects corruption while the node is running.
import { expect, test } from 'vitest';
import { type LogIndex, limits, logIndex, must, utf8 } from '../../../src/base/index.ts';
import type { LogFields, Logger } from '../../../src/io/interfaces/index.ts';
import { openWal, type Wal, type WalOptions } from '../../../src/server/wal/index.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  entry,
  identity,
  makeHardState,
  makeUnreadable,
  metaAt,
  nextLoopIteration,
  persist,
  small,
  writeSnapshot,
} from './support.ts';

class ScrubFixture {
  readonly disk: MemoryDisk = memoryDisk();
  readonly clock = new FakeClock();
  readonly errors: LogFields[] = [];
  readonly rotten: LogIndex[] = [];
  readonly #options: Partial<WalOptions>;
  wal!: Wal;

  constructor(options: Partial<WalOptions> = small) {
    this.#options = options;
  }

  async open(): Promise<void> {
    const logger: Logger = {
      error: (fields) => this.errors.push(fields),
      info: () => {},
      debug: () => {},
      child: () => logger,
    };
    const { disk, clock } = this;
    this.wal = await openWal({ disk, logger, clock, options: this.#options });
    await this.wal.initialiseDirectory(identity);
    await this.wal.recover();
    const entries = [1, 2, 3, 4].map((i) => entry(i, 1, 'x'.repeat(3000)));
    await this.wal.log.save(persist({ hardState: makeHardState(1), entries }));
    await writeSnapshot(this.wal.snapshots, metaAt(2, 1), utf8('s'.repeat(600_000)));
    must(this.wal.log.diskMaintenance, 'the log has disk maintenance').startScrubbing((through) =>
      this.rotten.push(through),
    );
  }

  /** Advances time through the idle interval and one scrub pass. */
  async pass(): Promise<void> {
    await this.#advance(limits.scrubPassIntervalMs);
    for (let i = 0; i < 200; i++) await this.#advance(limits.scrubPauseMs);
  }

  async #advance(ms: number): Promise<void> {
    await this.clock.advance(ms);
    for (let i = 0; i < 3; i++) await nextLoopIteration();
  }
}

const snapshot = 'snapshots/0000000000000002-0000000000000001.snap';

test('reports nothing for an intact directory over several passes', async () => {
  const fixture = new ScrubFixture();
  await fixture.open();
  await fixture.pass();
  await fixture.pass();
  expect(fixture.errors).toEqual([]);
  expect(fixture.rotten).toEqual([]);
  await fixture.wal.stop();
});

test('locates corruption in a closed segment and reports it once', async () => {
  const fixture = new ScrubFixture();
  await fixture.open();
  fixture.disk.rot('log/00000002.seg', 12_288 + 500);
  await fixture.pass();
  await fixture.pass();
  expect(fixture.errors).toHaveLength(1);
  expect(fixture.errors[0]).toMatchObject({ file: 'log/00000002.seg', offset: 12_288, through: 2 });
  expect(fixture.errors[0]?.['found']).toBe('a record with a wrong checksum');
  expect(fixture.rotten).toEqual([2]);
  await fixture.wal.stop();
});

test('removes a corrupt segment retained only for readers without requesting a snapshot', async () => {
  const fixture = new ScrubFixture({ ...small, readableBytes: 1024 * 1024 });
  await fixture.open();
  await fixture.wal.log.compact(logIndex(2));
  fixture.disk.rot('log/00000001.seg', 12_288 + 500);
  await fixture.pass();
  expect(fixture.rotten).toEqual([]);
  expect(fixture.errors).toHaveLength(1);
  expect(fixture.errors[0]).toMatchObject({ file: 'log/00000001.seg', offset: 12_288 });
  expect(fixture.disk.paths()).not.toContain('log/00000001.seg');
  expect(fixture.disk.paths()).toContain('log/00000002.seg');
  const read = await fixture.wal.log.read?.(at(0, 0), logIndex(4), 1000);
  expect(read).toEqual({ kind: 'compacted' });
  await fixture.wal.stop();
});

test('treats a read error as corruption without failing the log', async () => {
  const fixture = new ScrubFixture();
  await fixture.open();
  makeUnreadable(fixture.disk, 'log/00000002.seg');
  await fixture.pass();
  await fixture.pass();
  expect(fixture.errors).toMatchObject([{ file: 'log/00000002.seg', through: 2 }]);
  expect(fixture.rotten).toEqual([2]);
  await fixture.wal.log.save(persist({ entries: [entry(5, 1, 'more')] }));
  await fixture.wal.stop();
});

test('reports a closed segment only when both header copies are corrupt', async () => {
  const fixture = new ScrubFixture();
  await fixture.open();
  fixture.disk.rot('log/00000001.seg', 40);
  await fixture.pass();
  expect(fixture.errors).toEqual([]);
  fixture.disk.rot('log/00000001.seg', 2088);
  await fixture.pass();
  expect(fixture.errors[0]).toMatchObject({ file: 'log/00000001.seg', offset: 0, through: 1 });
  await fixture.wal.stop();
});

test('stops serving a corrupt snapshot until a new one replaces it', async () => {
  const fixture = new ScrubFixture();
  await fixture.open();
  const { wal, disk } = fixture;
  disk.rot(snapshot, 400_000);
  expect(await wal.snapshots.openLatest().then((source) => source?.close())).toBeUndefined();
  await fixture.pass();
  expect(fixture.errors[0]).toMatchObject({ file: snapshot, through: 2 });
  expect(fixture.rotten).toEqual([2]);
  expect(await wal.snapshots.openLatest()).toBeNull();
  // The new snapshot has the same index, because nothing was applied in between.
  await writeSnapshot(wal.snapshots, metaAt(2, 1), utf8('good'));
  const source = must(await wal.snapshots.openLatest(), 'a snapshot exists again');
  expect(source.sizeBytes).toBe(4);
  await source.close();
  await wal.log.compact(logIndex(2));
  expect(disk.paths().filter((path) => path.startsWith('snapshots/'))).toEqual([snapshot]);
  await wal.stop();
});

test('stops scrubbing when the log stops', async () => {
  const fixture = new ScrubFixture();
  await fixture.open();
  await fixture.clock.advance(limits.scrubPassIntervalMs);
  await nextLoopIteration();
  await fixture.wal.stop();
  fixture.disk.rot('log/00000001.seg', 12_400);
  for (let i = 0; i < 20; i++) {
    await fixture.clock.advance(limits.scrubPauseMs);
    await nextLoopIteration();
  }
  expect(fixture.errors).toEqual([]);
});
