import { expect, test } from 'vitest';
import {
  buildPartition,
  drawPartition,
  type PartitionShape,
  partitionPatterns,
  splitPartition,
} from '../../sim/net/shapes.ts';

const five = ['a', 'b', 'c', 'd', 'e'];

/** Returns, for each node, the nodes that it can receive from. */
const getSenders = (shape: PartitionShape, addresses = five): string[] =>
  addresses.map((to) =>
    addresses.filter((from) => !shape.some(([f, t]) => f === from && t === to)).join(''),
  );

test.each([
  ['isolation', ['a', 'bcde', 'bcde', 'bcde', 'bcde']],
  ['halves', ['ab', 'ab', 'cde', 'cde', 'cde']],
  ['bridge', ['abcde', 'abc', 'abc', 'ade', 'ade']],
  ['chain', ['ab', 'abc', 'bcd', 'cde', 'de']],
  ['ring', ['abe', 'abc', 'bcd', 'cde', 'ade']],
] as const)('builds the %s partition', (name, expected) => {
  expect(getSenders(buildPartition(five, partitionPatterns[name]))).toEqual(expected);
});

test('splits off a side in both directions, outbound only or inbound only', () => {
  expect(getSenders(splitPartition(five, ['b', 'd']))).toEqual(['ace', 'bd', 'ace', 'bd', 'ace']);
  expect(getSenders(splitPartition(five, ['a'], 'out'))).toEqual([
    'abcde',
    'bcde',
    'bcde',
    'bcde',
    'bcde',
  ]);
  expect(getSenders(splitPartition(five, ['a'], 'in'))).toEqual([
    'a',
    'abcde',
    'abcde',
    'abcde',
    'abcde',
  ]);
});

test('draws the same partition for the same choice, and never an empty one for three nodes', () => {
  const kinds = new Set<string>();
  for (let choice = 0; choice < 200; choice++) {
    const shape = drawPartition(five, choice, 'b');
    expect(drawPartition(five, choice, 'b')).toEqual(shape);
    expect(drawPartition(['a', 'b', 'c'], choice, 'b').length).toBeGreaterThan(0);
    kinds.add(getSenders(shape).join(' '));
  }
  expect(kinds.size).toBeGreaterThan(60);
  expect(drawPartition(['a'], 1, 'a')).toEqual([]);
});
