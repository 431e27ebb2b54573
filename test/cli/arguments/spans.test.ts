import { expect, test } from 'vitest';
import { parseLongDuration } from '../../../src/cli/arguments/durations.ts';

test('parses weeks and days in addition to the usual units', () => {
  expect(parseLongDuration('1w1.5d12h')).toBe(9 * 86_400_000);
});

test.each([
  ['a line feed', '7d\n'],
  ['a carriage return', '30d\r'],
  ['too many digits', `${'9'.repeat(400)}d`],
])('rejects a duration with %s instead of reading it as 0 or infinity', (_, text) => {
  expect(parseLongDuration(text)).toBeNull();
});
