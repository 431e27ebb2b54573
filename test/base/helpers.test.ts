import { expect, it } from 'vitest';
import { findFirst, formatDuration } from '../../src/base/index.ts';

it('finds the first position that satisfies a condition, also beyond 32 bits', () => {
  for (const from of [0, 2 ** 40])
    for (let count = 0; count < 6; count++)
      for (let first = from; first <= from + count; first++)
        expect(findFirst(from, from + count, (position) => position >= first)).toBe(first);
});

it('formats a duration with at most two units', () => {
  const durations = [-5, 250, 9000, 45_900, 600_000, 9e6, 9e8];
  expect(durations.map(formatDuration).join(' ')).toBe('0s 0.2s 9s 45s 10m0s 2h30m 10d10h');
});
