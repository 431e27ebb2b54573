import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { calendar } from '../../../src/client/connect/calendar.ts';
import { findDue } from '../../../src/client/schedule/due.ts';
import { scale } from '../../support/scale.ts';

it('finds the first, the latest and a recent time, as a full list does', async () => {
  const seconds = fc.uniqueArray(fc.nat(400));
  await fc.assert(
    fc.property(seconds, fc.nat(400_000), fc.nat(400_000), (some, afterMs, nowMs) => {
      const times = some.map((second) => second * 1000).sort((a, b) => a - b);
      const next = (ms) => times.find((time) => time > ms) ?? null;
      const missed = times.filter((ms) => ms > afterMs && ms <= nowMs);
      const find = (mode) => findDue(next, mode, { afterMs, untilMs: nowMs, nowMs });
      expect(['all', 'latest', 'none'].map(find)).toEqual([
        missed[0] ?? null,
        missed.at(-1) ?? null,
        missed.findLast((ms) => ms > nowMs - 60_000) ?? null,
      ]);
    }),
    { numRuns: scale(2000) },
  );
});

it.each([
  ['30 2 * * *', 'Europe/Berlin'],
  ['0 0 * * *', 'America/Santiago'],
  ['30 23 * * *', 'America/Santiago'],
  ['30 1 * * *', 'America/New_York'],
  ['15 2 * * *', 'Australia/Lord_Howe'],
])('runs "%s" in %s on each day of a year once', async (expression, timeZone) => {
  const next = await calendar.parse(expression, timeZone);
  const format = new Intl.DateTimeFormat('en-CA', { timeZone });
  const days = [];
  for (let ms = next(Date.parse('2030-01-01')); days.length < 365; ms = next(ms))
    days.push(Date.parse(format.format(ms)) / 86_400_000);
  expect(days).toEqual(days.map((_, i) => days[0] + i));
});

it.each([
  ['', 'UTC', 'Invalid cron expression ""'],
  ['0 3 * *', 'UTC', 'Invalid cron expression'],
  ['61 3 * * *', 'UTC', 'Invalid cron expression'],
  ['0 0 30 2 *', 'UTC', 'no date matches it'],
  ['2040-01-01T00:00:00', 'UTC', 'Invalid cron expression'],
  ['0 3 * * * node job.js', 'UTC', 'Invalid cron expression'],
  ['@reboot', 'UTC', 'Invalid cron expression'],
  ['0 3 * * *', 'Europe/Berln', 'Unknown time zone "Europe/Berln"'],
  ['0 3 * * *', '', 'Unknown time zone ""'],
])('rejects %j in %j', async (expression, timeZone, message) => {
  await expect(calendar.parse(expression, timeZone)).rejects.toMatchObject({
    name: 'TypeError',
    message: expect.stringContaining(message),
  });
});

it.each(['0 3 * * *', ' 0\t3  * * *\r\n', '0 0 3 * * *', '0 3 * * sun-sat'])(
  'reads %j as three o’clock',
  async (expression) => {
    expect((await calendar.parse(expression, 'UTC'))(0)).toBe(3 * 3_600_000);
  },
);
