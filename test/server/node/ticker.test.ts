import { expect, test } from 'vitest';
import { Ticker } from '../../../src/server/node/ticker.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('an idle node takes its ticks in batches, and single ones again as soon as it is busy', async () => {
  const clock = new FakeClock();
  const counts = [];
  const ticker = new Ticker(
    clock,
    { tickMs: 10, heartbeatTicks: 10, electionTimeoutTicks: 50 },
    { onTicks: (count) => counts.push(count), countTicksToDeadline: () => Infinity },
  );
  ticker.start();
  await clock.advance(720);
  expect(counts.splice(0)).toEqual([...Array(50).fill(1), 10, 10]);
  ticker.tickSingly();
  await clock.advance(20);
  expect(counts).toEqual([1, 1]);
  await clock.advance(1000);
  counts.length = 0;
  ticker.stop();
  ticker.tickSingly();
  await clock.advance(100);
  expect(counts).toEqual([]);
});

test('a node whose timer is late takes single ticks', async () => {
  const clock = new FakeClock();
  const counts = [];
  const ticker = new Ticker(
    clock,
    { tickMs: 10, heartbeatTicks: 10, electionTimeoutTicks: 50 },
    { onTicks: (count) => counts.push(count), countTicksToDeadline: () => Infinity },
  );
  ticker.start();
  await clock.advance(700);
  counts.length = 0;
  await clock.stall(130);
  await clock.advance(30);
  expect(counts).toEqual([10, 1, 1, 1]);
});
