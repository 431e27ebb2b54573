import { expect, test } from 'vitest';
import { Histogram, limits, parseLogLevel } from '../../../src/base/index.ts';
import { type Alarm, Alarms } from '../../../src/core/health/index.ts';

const alarm = (name: string, cause = 'c'): Alarm => ({ name, cause, next: 'n' });

test('notifies the listener only when an alarm is raised, changes its cause or is cleared', () => {
  const notified: string[] = [];
  const alarms = new Alarms(({ name, cause }, state) => notified.push(`${name} ${cause} ${state}`));
  alarms.raise(alarm('a'));
  alarms.raise(alarm('a'));
  alarms.raise(alarm('a', 'd'));
  expect(alarms.active).toEqual([alarm('a', 'd')]);
  alarms.clear('a');
  alarms.clear('a');
  expect(notified).toEqual(['a c raised', 'a d raised', 'a d cleared']);
  expect(alarms.active).toEqual([]);
});

test('notifies the listener again when an alarm is no longer expected', () => {
  const notified: unknown[] = [];
  const alarms = new Alarms(({ isExpected }) => notified.push(isExpected));
  for (const isExpected of [true, true, false]) alarms.raise({ ...alarm('a'), isExpected });
  expect(notified).toEqual([true, false]);
});

test('reconciling a set of names leaves other alarms active', () => {
  const alarms = new Alarms();
  alarms.raise(alarm('certificate'));
  alarms.reconcile(['a', 'b'], [alarm('a')]);
  alarms.reconcile(['a', 'b'], [alarm('b')]);
  expect(alarms.active.map(({ name }) => name)).toEqual(['certificate', 'b']);
});

test('an alarm beyond the limit is only passed to the listener', () => {
  let notified = 0;
  const alarms = new Alarms(() => {
    notified += 1;
  });
  for (let i = 0; i <= limits.alarmsMax; i++) alarms.raise(alarm(`a${i}`));
  expect(alarms.active).toHaveLength(limits.alarmsMax);
  expect(notified).toBe(limits.alarmsMax + 1);
});

test('a histogram counts each value once, in the first bucket that fits', () => {
  const histogram = new Histogram([1, 2]);
  for (const value of [0, 1, 1.5, 3]) histogram.observe(value);
  expect(histogram).toMatchObject({ counts: [2, 1, 1], sum: 5.5, count: 4 });
  expect(() => new Histogram([2, 1])).toThrow('bounds must be ascending');
});

test('parses the three log levels, in lower case only', () => {
  expect(['error', 'info', 'debug', 'INFO', ''].map(parseLogLevel)).toEqual([
    'error',
    'info',
    'debug',
    null,
    null,
  ]);
});
