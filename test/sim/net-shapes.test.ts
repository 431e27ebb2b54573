import { expect, test } from 'vitest';
import { patterns, type Shape, shaped, shapeOf, split } from '../../src/sim/net/shapes.ts';

const five = ['a', 'b', 'c', 'd', 'e'];

/** Returns, for each node, the nodes that it can receive from. */
const heard = (shape: Shape, addresses = five): string[] =>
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
  expect(heard(shaped(five, patterns[name]))).toEqual(expected);
});

test('splits off a side in both directions, outbound only or inbound only', () => {
  expect(heard(split(five, ['b', 'd']))).toEqual(['ace', 'bd', 'ace', 'bd', 'ace']);
  expect(heard(split(five, ['a'], 'out'))).toEqual(['abcde', 'bcde', 'bcde', 'bcde', 'bcde']);
  expect(heard(split(five, ['a'], 'in'))).toEqual(['a', 'abcde', 'abcde', 'abcde', 'abcde']);
});

test('draws the same partition for the same choice, and never an empty one for three nodes', () => {
  const kinds = new Set<string>();
  for (let choice = 0; choice < 200; choice++) {
    const shape = shapeOf(five, choice, 'b');
    expect(shapeOf(five, choice, 'b')).toEqual(shape);
    expect(shapeOf(['a', 'b', 'c'], choice, 'b').length).toBeGreaterThan(0);
    kinds.add(heard(shape).join(' '));
  }
  expect(kinds.size).toBeGreaterThan(60);
  expect(shapeOf(['a'], 1, 'a')).toEqual([]);
});
