import { expect, test } from 'vitest';
import { repeat } from '../../../src/io/async/index.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('tasks that start at different times run at the same times, and never later than their interval', async () => {
  const clock = new FakeClock();
  const startMs = clock.now();
  const times = { first: [], second: [] };
  const record = (name) => () => void times[name].push(clock.now() - startMs);
  await clock.advance(130);
  repeat(clock, 1000, record('first'));
  await clock.advance(270);
  repeat(clock, 2000, record('second'));
  await clock.advance(3600);
  expect(times).toEqual({ first: [1000, 2000, 3000, 4000], second: [2000, 4000] });
});

test('a timer that fires just before its step does not run twice', () => {
  const delays = [];
  repeat({ now: () => 999.2, after: (ms) => delays.push(ms) }, 500, () => {});
  expect(delays).toEqual([501]);
});

test('a slow task is not started again, and a cancellation meanwhile ends the repetition', async () => {
  const clock = new FakeClock();
  const ends = [];
  const timer = repeat(clock, 100, () => new Promise((resolve) => ends.push(resolve)));
  const finishAndWait = async () => {
    ends.at(-1)();
    await Promise.resolve();
    await clock.advance(1000);
  };
  await clock.advance(1000);
  expect(ends).toHaveLength(1);
  await finishAndWait();
  expect(ends).toHaveLength(2);
  timer.cancel();
  await finishAndWait();
  expect(ends).toHaveLength(2);
});
