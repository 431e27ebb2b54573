import { expect, test } from 'vitest';
import { parseLongDuration } from '../../../src/base/index.ts';
import { parseDurationOption, positiveMs } from '../../../src/cli/kit/arguments/durations.ts';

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

test.each([
  ['30', 30_000],
  ['1.5', 1500],
  ['1e3', 1_000_000],
  ['0', 0],
  ['300ms', 300],
  ['-1m30s', -90_000],
  ['1d12h', 129_600_000],
])('an option accepts %s', (text, ms) => {
  expect(parseDurationOption(text, '--wait')).toBe(ms);
});

test.each([
  ['', {}, 'a duration'],
  ['1e999', {}, 'a duration'],
  ['0x10', {}, 'a duration'],
  ['-1s', { minMs: 0 }, 'a duration of 0 or more'],
  ['0', { minMs: positiveMs }, 'a positive duration'],
  ['61', { minMs: 1, maxMs: 60_000 }, 'a duration from 1 ms to 60 s'],
])('an option rejects "%s" with %j', (text, rule, expected) => {
  expect(() => parseDurationOption(text, '--wait', rule)).toThrow(
    `invalid value "${text}" for --wait: expected ${expected}, such as 30s`,
  );
});
