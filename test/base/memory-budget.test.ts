import { expect, test } from 'vitest';
import { limits, memoryBudget, unlimitedBudget } from '../../src/base/index.ts';

const mib = 1024 * 1024;
const quotaMib = (heap, process, options) =>
  memoryBudget({ heapBytes: heap * mib, processBytes: process * mib }, options).quotaBytes / mib;

test('the default quota is based on the heap limit or the process memory limit, whichever is tighter', () => {
  expect([quotaMib(64, 16_000), quotaMib(4096, 600), quotaMib(4096, 16_000)]).toEqual([
    16, 112, 1536,
  ]);
});

test('machines of almost the same size get the same quota', () => {
  expect(quotaMib(4096, 3901)).toBe(quotaMib(4096, 3899));
});

test.each([256, 384, 512, 1024])(
  'a full member of %i MiB that returns with 2 %% less memory has room for a snapshot',
  (process) => {
    const quota = quotaMib(4096, process) * mib;
    const inFlight = Math.max(2 * mib, quota / 16);
    const smaller = memoryBudget({ heapBytes: 4096 * mib, processBytes: 0.98 * process * mib });
    expect(smaller.treeAndSnapshotBytes).toBeGreaterThan(2 * (1.5 * quota + inFlight));
    expect(smaller.treeAndSnapshotBytes).toBeLessThan((0.98 * process - 128) * mib);
  },
);

test('a node without a data directory gets a smaller quota, and the option overrides the default', () => {
  expect(quotaMib(4096, 600, { isDiskless: true })).toBe(64);
  expect(quotaMib(64, 600, { quotaBytes: 500 * mib })).toBe(500);
});

test('a tiny process can still accept the largest value', () => {
  const budget = memoryBudget({ heapBytes: 16 * mib, processBytes: 64 * mib });
  expect(budget.quotaBytes).toBeGreaterThan(limits.valueBytesMax);
  expect(budget.uncommittedBytes).toBeGreaterThan(2 * limits.valueBytesMax);
  expect(budget.catchUpLogBytes).toBeLessThan(budget.snapshotEveryBytes);
});

test('the connection limit grows with the memory, and is never below that of 0.5.0', () => {
  const derive = ([heap, process]) =>
    memoryBudget({ heapBytes: heap * mib, processBytes: process * mib }).connectionsMax;
  const machines = [
    [256, 512],
    [512, 1024],
    [1024, 2048],
    [4096, 16_000],
  ];
  expect(machines.map(derive)).toEqual([4949, 10_000, 19_797, 40_000]);
});

test('without a memory limit the fixed limits apply', () => {
  expect(unlimitedBudget).toMatchObject({
    quotaBytes: Infinity,
    historyBytes: limits.historyBytesMax,
    snapshotEveryBytes: limits.snapshotEveryBytes,
    connectionsMax: limits.connectionsMax,
  });
});
