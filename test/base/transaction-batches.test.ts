import { expect, test } from 'vitest';
import { limits, listAttempts, TransactionSplitter } from '../../src/base/index.ts';

const { transactionBytesMax: bytesMax, transactionOperationsMax: operationsMax } = limits;

function split(...shares: [operationCount: number, bytes: number][]) {
  const splitter = new TransactionSplitter();
  const batches = shares.map(([operationCount, bytes], i) =>
    splitter.add(i, { operationCount, bytes }),
  );
  return [...batches, splitter.takeBatch()].filter((batch) => batch.length > 0);
}

test('a batch is filled up to each limit, and not beyond it', () => {
  expect(split([operationsMax - 1, 0], [1, 0], [1, 0])).toEqual([[0, 1], [2]]);
  expect(split([1, bytesMax - 1], [1, 1], [1, 1])).toEqual([[0, 1], [2]]);
});

test('an item that exceeds a transaction has a batch of its own', () => {
  expect(split([1, bytesMax + 1], [1, 0], [1, bytesMax + 1])).toEqual([[0], [1], [2]]);
});

test('halving applies every item without a conflict, in order', () => {
  let outcomes = '';
  for (const { items, halve } of listAttempts([...'abXcdYe'])) {
    if (!/[XY]/.test(items.join(''))) outcomes += items.join('');
    else if (items.length > 1) halve();
    else outcomes += `(${items})`;
  }
  expect(outcomes).toBe('ab(X)cd(Y)e');
});
