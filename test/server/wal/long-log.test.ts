// Tests which entries recovery leaves on disk.
import { expect, test } from 'vitest';
import { logIndex, soleMembership } from '../../../src/base/index.ts';
import type { Entry } from '../../../src/core/raft/index.ts';
import { decodeEntry } from '../../../src/protocol/index.ts';
import { ringSlotOffset } from '../../../src/server/wal/format/layout.ts';
import type { Wal } from '../../../src/server/wal/index.ts';
import { allKept, type MemoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  createMemoryWal,
  entry,
  makeHardState,
  membership,
  open,
  other,
  persist,
} from './support.ts';

const text = 'x'.repeat(500);
const range = (first: number, last: number, term = 1) =>
  Array.from({ length: last - first + 1 }, (_, i) => entry(first + i, term, text));
const indexes = (entries: readonly Entry[]) => entries.map(({ index }) => index);
const joining = (index: number, of = membership): Entry => ({
  ...at(index, 1),
  time: entry(index, 1, '').time,
  kind: 'membership',
  membership: of,
});

const save = (wal: Wal, entries: Entry[], commitIndex: number, more = {}) =>
  wal.log.save(
    persist({ hardState: makeHardState(2), entries, commitIndex: logIndex(commitIndex), ...more }),
  );

async function restart(disk: MemoryDisk, wal: Wal, harm = () => {}) {
  await wal.stop();
  disk.crash(allKept);
  harm();
  const reopened = await open(disk);
  return { wal: reopened, ...(await reopened.recover(undefined, 0)) };
}

test('loads only the entries that may be uncommitted, and can read the others', async () => {
  const { disk, wal } = await createMemoryWal();
  await save(wal, range(1, 60), 0);
  await save(wal, range(61, 62), 50);
  const { replayThrough, entries, wal: reopened } = await restart(disk, wal);
  expect(replayThrough).toMatchObject({ index: 50, term: 1, time: 50 });
  expect(indexes(entries)).toEqual(indexes(range(51, 62)));
  const read: Entry[] = [];
  for (let reads = 0; read.length < 50; reads++) {
    const found = await reopened.log.read(at(read.length, Math.min(1, read.length)), 50, 0, true);
    expect(reads, 'each read returns whole syncs').toBeLessThan(10);
    read.push(...found.entries.map(decodeEntry));
  }
  expect(read).toEqual(range(1, 50));
  expect((await restart(disk, reopened)).replayThrough, 'after a start without writes').toEqual(
    replayThrough,
  );
});

test('loads the whole log if no sync recorded a commit index, as with an older release', async () => {
  const { disk, wal } = await createMemoryWal();
  await wal.log.save(persist({ hardState: makeHardState(1), entries: range(1, 60) }));
  const { replayThrough, entries } = await restart(disk, wal);
  expect([replayThrough, entries.length]).toEqual([undefined, 60]);
});

test('finds the membership among the entries that it leaves on disk, unless that was truncated', async () => {
  const { disk, wal } = await createMemoryWal();
  const discarded = joining(5, soleMembership(other, 'other:1'));
  await save(wal, [...range(1, 2), joining(3), ...range(4, 4), discarded, ...range(6, 12)], 0);
  await save(wal, range(5, 10, 2), 4, { truncateFrom: 5 });
  await save(wal, range(11, 11, 2), 9);
  const { replayThrough, entries } = await restart(disk, wal);
  expect(replayThrough).toEqual({ ...at(9, 2), time: 9, membership, membershipAt: at(3, 1) });
  expect(entries).toEqual(range(10, 11, 2));
});

test.each([
  ['extends', range(11, 14), {}, 10],
  ['replaces', range(6, 14, 2), { truncateFrom: 6 }, 5],
])(
  'a torn sync that %s the log commits only what it would have kept',
  async (_, entries, more, index) => {
    const { disk, wal } = await createMemoryWal();
    const path = 'log/00000001.seg';
    const short = (list: Entry[]) => list.map(({ index, term }) => entry(index, term, 'x'));
    await save(wal, short(range(1, 10)), 0);
    await save(wal, short(entries), 14, more);
    const end = disk.peek(path).findLastIndex((byte) => byte !== 0);
    const recovered = await restart(disk, wal, () => disk.rot(path, end));
    expect(recovered.entries.at(-1)).toMatchObject(at(10, 1));
    expect(recovered.replayThrough).toMatchObject(at(Math.min(index, 9), 1));
  },
);

test('takes no entry for committed if damage has hidden that it was replaced', async () => {
  const { disk, wal } = await createMemoryWal();
  const path = 'log/00000001.seg';
  const short = (list: Entry[]) => list.map(({ index, term }) => entry(index, term, 'x'));
  await save(wal, short(range(1, 10)), 0);
  await save(wal, short(range(3, 8, 2)), 2, { truncateFrom: 3 });
  const end = disk.peek(path).findLastIndex((byte) => byte !== 0);
  await save(wal, short(range(9, 9, 2)), 8);
  const { replayThrough, entries, suspect } = await restart(disk, wal, () => disk.rot(path, end));
  expect([replayThrough, entries.length, suspect]).toEqual([undefined, 10, at(9, 2)]);
});

test('recovers a commit that was recorded after the last sync', async () => {
  const { disk, wal } = await createMemoryWal();
  await save(wal, range(1, 3), 0);
  await wal.log.recordCommit(logIndex(3));
  const { commitIndex, suspect, wal: reopened } = await restart(disk, wal);
  expect([commitIndex, suspect]).toEqual([3, null]);
  await save(reopened, range(4, 5), 3);
  expect((await restart(disk, reopened)).replayThrough).toMatchObject(at(3, 1));
});

test('clears the recorded commit of a sync that has become unreadable', async () => {
  const { disk, wal } = await createMemoryWal();
  const path = 'log/00000001.seg';
  await save(wal, range(1, 2), 0);
  await save(wal, range(3, 3), 2);
  await wal.log.recordCommit(logIndex(3));
  const end = disk.peek(path).findLastIndex((byte) => byte !== 0);
  const { commitIndex, suspect } = await restart(disk, wal, () => disk.rot(path, end));
  expect([commitIndex, suspect]).toEqual([undefined, at(3, 1)]);
  const slots = disk.peek(path).subarray(ringSlotOffset(2), ringSlotOffset(4));
  expect(slots.every((byte) => byte === 0)).toBe(true);
});
