// A log that packs its applied entries must behave like a plain array of entries.
import { expect, test } from 'vitest';
import { createPrng, logIndex, noIndex, noTerm, noTime } from '../../../src/base/index.ts';
import type { Entry } from '../../../src/core/raft/index.ts';
import { RaftLog } from '../../../src/core/raft/log.ts';
import { scale } from '../../support/scale.ts';
import { command, createMembership } from './support/cluster.ts';

const packedCount = 16;
const emptyBase = { index: noIndex, term: noTerm, time: noTime };

/** Converts an entry to a form that is fast to compare. */
const toComparable = (entry: Entry | null | undefined) =>
  entry && {
    ...entry,
    bytes: entry.kind === 'command' ? Buffer.from(entry.bytes).toString('hex') : null,
  };

test.each([1, 2, 3, 4].slice(0, scale(4)))(
  'matches a plain array under random appends, packing, truncation and compaction (seed %i)',
  (seed) => {
    const random = createPrng(seed);
    const log = new RaftLog(emptyBase, [], packedCount);
    /** Every entry, including compacted ones, at its index minus one. */
    const all: Entry[] = [];
    let [term, time, committed] = [1, 2 ** 31 - 5000, 0];
    const between = (low: number, high: number) => logIndex(low + random.below(high - low + 1));
    const append = () => {
      term += random.below(100) === 0 ? 1 : 0;
      time += random.below(3);
      const head = { index: all.length + 1, term, time };
      const length = [0, 1, 40, 300, 16384, 16385][random.below(random.below(20) === 0 ? 6 : 4)];
      const payload = [{ kind: 'noop' }, { kind: 'membership', membership: createMembership([1]) }][
        random.below(60)
      ] ?? { kind: 'command', bytes: new Uint8Array(length).fill(random.below(256)) };
      all.push({ ...head, ...payload });
      log.append(all.at(-1));
    };
    for (let step = 0; step < 600; step++) {
      for (let count = 1 + random.below(packedCount); count > 0; count--) append();
      committed = random.below(3) === 0 ? all.length : between(committed, all.length);
      log.packBefore(committed);
      if (committed < all.length && random.below(4) === 0) {
        all.length = between(committed, all.length - 1);
        log.truncateFrom(logIndex(all.length + 1));
      }
      if (committed > log.base.index && random.below(6) === 0) {
        log.compact(random.below(4) === 0 ? committed : between(log.firstIndex, committed));
      }
      expect(log.last).toEqual({ index: all.length, term: all.at(-1)?.term });
      expect(log.lastTime).toBe(all.at(-1)?.time);
      expect(log.at(log.base.index)).toBeNull();
      const from = between(log.firstIndex, all.length + 1);
      const upto = between(from, Math.min(from + 40, all.length + 1));
      expect(log.slice(from, upto).map(toComparable)).toEqual(
        all.slice(from - 1, upto - 1).map(toComparable),
      );
      expect(toComparable(log.at(log.firstIndex))).toEqual(
        toComparable(all[log.firstIndex - 1] ?? null),
      );
    }
  },
);

test('a packed command does not retain the frame that it arrived in', () => {
  const frame = new Uint8Array(64 * 1024).fill(7);
  const entries = Array.from({ length: packedCount + 1 }, (_, i) => ({
    ...command(i + 1, 1),
    bytes: frame.subarray(i, i + 10),
  }));
  const log = new RaftLog(emptyBase, entries, packedCount);
  log.packBefore(logIndex(packedCount));
  expect(log.at(logIndex(1)).bytes.buffer).toBe(frame.buffer);
  log.packBefore(logIndex(packedCount + 1));
  expect(log.at(logIndex(1)).bytes.buffer.byteLength).toBe(packedCount * 10);
  expect(() => log.truncateFrom(logIndex(packedCount))).toThrow('packed entries are committed');
});

test('an entry that was read from a large chunk stays intact when its buffer is reused', () => {
  const count = 128;
  const entries = Array.from({ length: 3 * count + 1 }, (_, i) => ({
    ...command(i + 1, 1),
    bytes: new Uint8Array(4096).fill(i % 251),
  }));
  const log = new RaftLog(emptyBase, entries, count);
  log.packBefore(logIndex(2 * count + 1));
  const first = log.at(logIndex(1));
  log.compact(logIndex(count + 1));
  log.packBefore(logIndex(3 * count + 1));
  expect(first).toEqual(entries[0]);
  expect(log.at(logIndex(3 * count))).toEqual(entries[3 * count - 1]);
  expect(log.at(logIndex(count + 2))).toEqual(entries[count + 1]);
});

test('copies a large command only if it would retain much more than its own bytes', () => {
  const frame = new Uint8Array(100_000).map((_, i) => i);
  const commands = [frame.subarray(60), frame.subarray(60, 50_000)];
  const entries = commands.map((bytes, i) => ({
    index: i + 1,
    term: 1,
    time: 1,
    kind: 'command',
    bytes,
  }));
  const log = new RaftLog(emptyBase, entries);
  expect(log.at(1).bytes.buffer).toBe(frame.buffer);
  expect(log.at(2).bytes.buffer.byteLength).toBe(49_940);
  expect(toComparable(log.at(2))).toEqual(toComparable(entries[1]));
});
