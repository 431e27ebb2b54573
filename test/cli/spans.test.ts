import { expect, test } from 'vitest';
import { parseSpan } from '../../src/cli/durations.ts';

test('a span adds weeks and days to a duration', () => {
  expect(parseSpan('1w1.5d12h')).toBe(9 * 86_400_000);
});

test.each([
  ['a line feed', '7d\n'],
  ['a carriage return', '30d\r'],
  ['too many digits', `${'9'.repeat(400)}d`],
])('a span with %s is rejected, and not read as 0 or infinity', (_, text) => {
  expect(parseSpan(text)).toBeNull();
});
