import { describe, expect, test } from 'vitest';
import {
  AssertionError,
  logIndex,
  noIndex,
  noTerm,
  noTime,
  term,
  utf8,
} from '../../../src/base/index.ts';
import { entryBytes } from '../../../src/core/raft/index.ts';
import { comparePositions, RaftLog } from '../../../src/core/raft/log.ts';
import { at, command, createMembership } from './support/cluster.ts';

const emptyBase = { index: noIndex, term: noTerm, time: noTime };

/** Creates a log whose entries have these terms, starting at index 1. */
const createLog = (...terms: number[]): RaftLog =>
  new RaftLog(
    emptyBase,
    terms.map((it, i) => command(i + 1, it)),
  );

describe('Log', () => {
  test('an empty log ends at its base', () => {
    const log = new RaftLog({ index: logIndex(7), term: term(3), time: noTime }, []);
    expect(log.last).toEqual(at(7, 3));
    expect(log.firstIndex).toBe(8);
    expect(log.termAt(logIndex(7))).toBe(3);
    expect(log.termAt(logIndex(6))).toBeNull();
    expect(log.at(logIndex(7))).toBeNull();
  });

  test('rejects an append that leaves a gap or lowers the term', () => {
    const log = createLog(1, 2);
    expect(() => log.append(command(4, 2))).toThrow('an append must not leave a gap');
    expect(() => log.append(command(3, 1))).toThrow('R2');
    expect(() => log.append(command(2, 2))).toThrow(AssertionError);
  });

  test('truncation removes the tail, and appends continue from there', () => {
    const log = createLog(1, 2, 2, 3);
    log.truncateFrom(logIndex(3));
    expect(log.last).toEqual(at(2, 2));
    log.append(command(3, 5));
    expect(log.termAt(logIndex(3))).toBe(5);
    expect(() => log.truncateFrom(noIndex)).toThrow('must not be truncated');
  });

  test.each([1, 2, 3, 5, 6])(
    'compaction through %i preserves the indexes of the remaining entries',
    (through) => {
      const log = createLog(1, 1, 2, 3, 3, 4);
      log.compact(logIndex(through));
      expect(log.base.index).toBe(through);
      expect(log.lastIndex).toBe(6);
      expect(log.last).toEqual(at(6, 4));
      for (let i = through + 1; i <= 6; i++) expect(log.at(logIndex(i))?.index).toBe(i);
      expect(log.at(logIndex(through))).toBeNull();
      expect(log.termAt(logIndex(through))).not.toBeNull();
      log.append(command(7, 4));
      expect(log.slice(logIndex(through + 1), logIndex(8)).map(({ index }) => index)).toEqual(
        Array.from({ length: 7 - through }, (_, i) => through + 1 + i),
      );
    },
  );

  test('stays consistent when compacted one entry at a time', () => {
    const log = createLog(...Array.from({ length: 100 }, () => 1));
    for (let i = 1; i <= 99; i++) log.compact(logIndex(i));
    expect(log.slice(logIndex(100), logIndex(101))).toHaveLength(1);
    log.truncateFrom(logIndex(100));
    expect(log.last).toEqual(at(99, 1));
    expect(log.lastTime).toBe(0);
  });

  test('a limited slice has consecutive entries, and at least one', () => {
    const log = createLog(1, 1, 1, 1, 1, 1);
    const bytes = entryBytes(command(1, 1));
    const slice = (countMax: number, bytesMax: number) =>
      log.sliceLimited(logIndex(2), logIndex(5), countMax, bytesMax).map(({ index }) => index);
    expect(slice(9, 9 * bytes)).toEqual([2, 3, 4, 5]);
    expect(slice(3, 9 * bytes)).toEqual([2, 3, 4]);
    expect(slice(9, 3 * bytes)).toEqual([2, 3, 4]);
    expect(slice(9, 1)).toEqual([2]);
  });

  // Finds where a follower's log may match a log that has `ofTerm` at `index`.
  test.each([
    { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6], index: 9, ofTerm: 6, found: 9 },
    { terms: [1, 1, 1, 4, 4, 4, 4], index: 7, ofTerm: 5, found: 7 },
    { terms: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3], index: 10, ofTerm: 6, found: 10 },
    { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], index: 10, ofTerm: 3, found: 3 },
    { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], index: 2, ofTerm: 3, found: 2 },
    { terms: [4, 4], index: 2, ofTerm: 3, found: 0 },
    { terms: [1, 2], index: 9, ofTerm: 2, found: 2 },
    { terms: [], index: 0, ofTerm: 3, found: 0 },
  ])('lastIndexWithTermAtMost($index, $ofTerm) in $terms is $found', (row) => {
    const log = createLog(...row.terms);
    expect(log.lastIndexWithTermAtMost(logIndex(row.index), term(row.ofTerm))).toBe(row.found);
  });

  test.each([2 ** 31 - 2, 2 ** 31, 2 ** 40])(
    'lastIndexWithTermAtMost() works above index %d',
    (base) => {
      const entries = [1, 2, 3, 4, 5].map((n) => command(base + n, n < 4 ? 4 : 6));
      const log = new RaftLog({ index: logIndex(base), term: term(3), time: noTime }, entries);
      expect(log.lastIndexWithTermAtMost(logIndex(base + 5), term(5))).toBe(base + 3);
    },
  );

  test('lastIndexWithTermAtMost() does not search before the base', () => {
    const log = new RaftLog({ index: logIndex(5), term: term(3), time: noTime }, [command(6, 4)]);
    expect(log.lastIndexWithTermAtMost(logIndex(6), term(3))).toBe(5);
    expect(log.lastIndexWithTermAtMost(logIndex(6), term(2))).toBe(4);
    expect(log.lastIndexWithTermAtMost(logIndex(3), term(1))).toBe(3);
  });
});

// Raft 5.4.1: the later last term wins; with equal terms the longer log.
test.each([
  { a: at(1, 2), b: at(9, 1), order: 1 },
  { a: at(3, 2), b: at(2, 2), order: 1 },
  { a: at(2, 2), b: at(2, 2), order: 0 },
  { a: at(0, 0), b: at(1, 1), order: -1 },
])('comparePositions($a, $b) has sign $order', ({ a, b, order }) => {
  expect(Math.sign(comparePositions(a, b))).toBe(order);
});

test('entryBytes() counts the payload plus a fixed overhead', () => {
  const small = entryBytes(command(1, 1, ''));
  expect(entryBytes({ kind: 'noop' })).toBe(small);
  expect(entryBytes(command(1, 1, 'x'.repeat(100)))).toBe(small + 100);
  expect(utf8('x'.repeat(100))).toHaveLength(100);
  const membership = createMembership([1, 2, 3]);
  expect(entryBytes({ kind: 'membership', membership })).toBeGreaterThan(small);
});
