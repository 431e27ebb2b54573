import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { GroupCommit } from '../../../src/server/node/writes/group-commit.ts';

const few = 100;

function createGroupCommit() {
  const wakes: number[] = [];
  const groupCommit = new GroupCommit((ms) => wakes.push(ms));
  return { groupCommit, wakes };
}

test('flushes a lone command immediately, even if another is in flight', () => {
  const { groupCommit, wakes } = createGroupCommit();
  for (let ms = 0; ms < 100; ms++) {
    expect(groupCommit.shouldFlush(1, few, 0, ms)).toBe(true);
    expect(groupCommit.shouldFlush(1, few, 1, ms)).toBe(true);
  }
  expect(wakes).toEqual([]);
});

test('waits up to a tick for the commit while more commands are in flight than queued', () => {
  const { groupCommit, wakes } = createGroupCommit();
  expect(groupCommit.shouldFlush(4, few, 0, 0)).toBe(true);
  expect(groupCommit.shouldFlush(3, few, 4, 1)).toBe(false);
  expect(groupCommit.shouldFlush(4, few, 4, 2)).toBe(true);
  expect(groupCommit.shouldFlush(1, few, 8, 3)).toBe(false);
  expect(groupCommit.shouldFlush(1, few, 8, 2 + limits.tickMs)).toBe(true);
  expect(wakes).toEqual([]);
});

test('merges the commands of concurrent clients into one batch even if they arrive in several groups', () => {
  const { groupCommit, wakes } = createGroupCommit();
  expect(groupCommit.shouldFlush(20, few, 0, 0)).toBe(true);
  // Flushing here would split the clients into two groups that wait for each other.
  expect(groupCommit.shouldFlush(40, few, 20, 1)).toBe(false);
  expect(groupCommit.shouldFlush(40, few, 0, 2)).toBe(false);
  expect(wakes).toEqual([2]);
  expect(groupCommit.shouldFlush(55, few, 0, 3)).toBe(true);
});

test('waits only once, and briefly, for clients that send no further command', () => {
  const { groupCommit, wakes } = createGroupCommit();
  expect(groupCommit.shouldFlush(60, few, 0, 0)).toBe(true);
  expect(groupCommit.shouldFlush(1, few, 0, 10)).toBe(false);
  expect(groupCommit.shouldFlush(1, few, 0, 11)).toBe(false);
  expect(groupCommit.shouldFlush(1, few, 0, 12)).toBe(true);
  expect(groupCommit.shouldFlush(1, few, 0, 13)).toBe(true);
  expect(wakes).toEqual([2]);
});

test('flushes a batch with many bytes without waiting for more clients', () => {
  const { groupCommit } = createGroupCommit();
  expect(groupCommit.shouldFlush(60, few, 0, 0)).toBe(true);
  expect(groupCommit.shouldFlush(2, 150_000, 0, 1)).toBe(true);
  expect(groupCommit.shouldFlush(2, 150_000, 2, 1)).toBe(true);
  expect(groupCommit.shouldFlush(1, 150_000, 2, 1)).toBe(false);
});

test('flushes a batch with many commands regardless of what is in flight', () => {
  const { groupCommit, wakes } = createGroupCommit();
  expect(groupCommit.shouldFlush(500, few, 0, 0)).toBe(true);
  expect(groupCommit.shouldFlush(199, few, 301, 1)).toBe(false);
  expect(groupCommit.shouldFlush(200, few, 300, 1)).toBe(true);
  expect(groupCommit.shouldFlush(200, few, 0, 1)).toBe(true);
  expect(wakes).toEqual([]);
});
