import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { parseCron } from '../../../src/client/connect/cron.ts';
import { findScheduleError } from '../../../src/client/connect/index.ts';

/** Returns the first times after `from`, in UTC and without the year. */
function listTimes(expression, count, zone = 'UTC', from = '2030-01-01T00:00Z') {
  const next = parseCron(expression, zone);
  let ms = Date.parse(from);
  return Array.from({ length: count }, () => {
    ms = next(ms);
    return new Date(ms).toISOString().slice(5, 16);
  });
}

// 2030 starts on a Tuesday.
describe('the days of an expression', () => {
  it.each([
    ['0 3 */1 * 3', '01-02 01-09 01-16'],
    ['0 3 */2 * WED', '01-09 01-23 02-13'],
    ['0 3 1-7 * */7', '01-06 02-03 03-03'],
    ['0 3 1,15 * 5', '01-01 01-04 01-11'],
    ['0 3 1-31 * 5', '01-01 01-02 01-03'],
    ['0 3 1-7 * +MON', '01-07 02-04 03-04'],
    ['0 0 3 1-7 * +MON', '01-07 02-04 03-04'],
    ['0 0 3 */2 * WED', '01-09 01-23 02-13'],
    ['0 0 3 * * 2', '01-01 01-08 01-15'],
    ['0 0 3 ? * MON', '01-07 01-14 01-21'],
    ['0 0 3 ? * 0', '01-06 01-13 01-20'],
    ['0 0 3 ? * FRI#3', '01-18 02-15 03-15'],
    ['0 0 3 15 * ?', '01-15 02-15 03-15'],
    ['0 3 * * 7', '01-06 01-13 01-20'],
    ['0 3 * * SAT-SUN', '01-05 01-06 01-12'],
    ['0 3 * * FRI-SAT,SUN-MON', '01-04 01-05 01-06'],
    ['0 3 * * MON#1,MON#3', '01-07 01-21 02-04'],
    ['0 3 * * 1#1,3#1', '01-02 01-07 02-04'],
    ['0 3 * * FRI#L', '01-25 02-22 03-29'],
    ['0 3 L * *', '01-31 02-28 03-31'],
    ['0 3 LW * *', '01-31 02-28 03-29'],
    ['0 3 5W * *', '01-04 02-05 03-05'],
    ['0 3 29 2 +MON', '02-29 02-29 02-29'],
    [' @Weekly\n', '01-06 01-13 01-20'],
    ['@daily', '01-02 01-03 01-04'],
  ])('%j runs on %s', (expression, days) => {
    expect(listTimes(expression, 3).map((time) => time.slice(0, 5))).toEqual(days.split(' '));
  });

  it.each(['0 3 * * *', ' 0\t3\u00a0 * * *\r\n', '0 0 3 * * *', '0 0 3 * * ?', '0 3 * * sun-sat'])(
    'reads %j as three o’clock on every day',
    (expression) => {
      expect(listTimes(expression, 2)).toEqual(['01-01T03:00', '01-02T03:00']);
    },
  );
});

describe('a mistaken expression', () => {
  it.each([
    ['0 3 * * ? *', '0 3 * * *'],
    ['cron(0 3 * * ? *)', '0 3 * * *'],
    ['0 18 ? * MON-FRI *', '0 18 * * MON-FRI'],
    ['0/15 8-17 ? * 2-6 *', '*/15 8-17 * * MON-FRI'],
    ['5/15 3 1/2 * ? *', '5-59/15 3 1-31/2 * *'],
    ['0 3 ? * 6L *', '0 3 * * FRI#L'],
    ['0 3 ? * 3#2 *', '0 3 * * TUE#2'],
    ['0 0 3 * * ? *', '0 3 * * *'],
    ['30 0 3 ? * 1 *', '30 0 3 * * SUN'],
  ])('%j is rejected in favour of %j', (expression, translation) => {
    expect(findScheduleError(expression)?.message).toContain(`; pass "${translation}"`);
  });

  it.each([
    ['', 'Invalid cron expression "": it has 0 fields'],
    ['often', '1 field instead of five, or six with the second first; pass the minute'],
    ['0 3 * *', '4 fields'],
    ['0 3 * * * node job.js', '7 fields'],
    ['0 3 * * * backup', 'the weekday "backup" is not valid'],
    ['0 3 * * ? 2040', 'a year, as in AWS; pass the minute'],
    ['0 3 * * * 2040', 'a year'],
    ['0 0 3 * * * *', 'a year, as in Quartz; pass the minute'],
    ['0 25 * * ? *', 'a year, as in AWS; pass the minute'],
    ['? 3 * * *', 'only the day or the weekday can be "?"'],
    ['0 0 3 ? * 2', 'write the weekday as a name'],
    ['0 3 ? * 2-6', 'write the weekday as a name'],
    ['0 0 3 ? * 6#3', 'write the weekday as a name'],
    ['0 0 3 1-7 * MON', 'write the weekday as "+MON"'],
    ['0 3 * * MON#1,3', '"MON#1,MON#3"'],
    ['61 3 * * *', 'the minute "61" is not valid; use 0 to 59'],
    ['0/15 * * * *', 'the minute "0/15" is not valid'],
    ['*/0 * * * *', 'the minute "*/0" is not valid'],
    ['*/90 * * * *', 'the minute "*/90" has a step that exceeds the field'],
    ['0 */36 * * *', 'the hour "*/36" has a step that exceeds the field'],
    ['0 22-2 * * *', 'the hour "22-2" has a range that ends before it starts'],
    ['0 3 * * FRI-MON', 'the weekday "FRI-MON" has a range that ends before it starts'],
    ['0 3, 15 * * *', '"3," is not valid'],
    ['* /5 * * * *', '"/5" is not valid'],
    ['0 3 L-2 * *', 'the day "L-2" is not valid'],
    ['"0 3 * * *"', 'it is in quotes'],
    ['CRON_TZ=Europe/Berlin 0 3 * * *', 'pass the zone separately'],
    ['@reboot', 'use "once" or "lead"'],
    ['@every 5m', '2 fields'],
    ['2040-01-01T00:00:00', 'it has a colon'],
    ['0 0 30 2 *', 'no date matches it'],
  ])('%j is rejected with %j', (expression, message) => {
    expect(findScheduleError(expression)?.message).toContain(message);
  });

  it('is rejected if the clocks skip all of its times', () => {
    expect(findScheduleError('* * 2 * 3 SUN#L', 'Europe/Berlin')?.message).toContain('no date');
    expect(findScheduleError('* * 2 * 3 SUN#L', 'UTC')).toBeNull();
  });

  it('is an issue of a schema', () => {
    const schema = z.string().superRefine((cron, context) => {
      const error = findScheduleError(cron);
      if (error) context.addIssue(error.message);
    });
    expect(schema.safeParse('@daily').success).toBe(true);
    expect(schema.safeParse('often').error?.issues[0].message).toContain('"often"');
  });

  it('is reported if it is no string', () => {
    expect(findScheduleError(undefined)?.message).toContain('must be a string, not undefined');
    expect(findScheduleError('@daily', 2)?.message).toContain('timeZone must be a string');
  });
});

describe('a time zone', () => {
  it.each([
    'BST',
    'ast',
    'IST',
    'CST',
    'PST',
    'EDT',
    'CEST',
    'SystemV/EST5EDT',
    'UTC+2',
    'Berlin',
    '',
  ])('%j is rejected, with an example', (zone) => {
    const { message } = findScheduleError('0 3 * * *', zone);
    expect(message).toContain(`Unknown time zone "${zone}"`);
    expect(message).toContain('such as "Europe/London"');
  });

  it.each([
    ['EST', '08:00'],
    ['cet', '02:00'],
    ['Etc/GMT+5', '08:00'],
    ['US/Eastern', '08:00'],
    ['GB', '03:00'],
    ['ROK', '18:00'],
    ['+05:30', '21:30'],
  ])('%s has three o’clock at %s UTC', (zone, time) => {
    expect(listTimes('0 3 * * *', 1, zone)).toEqual([`01-01T${time}`]);
  });

  const database = '/usr/share/zoneinfo/tzdata.zi';
  it.runIf(existsSync(database))('may be any zone or link of the IANA database @slow', () => {
    const entries = readFileSync(database, 'utf8').matchAll(/^(?:Z|L \S+) (\S+)/gm);
    // "Factory" stands for a zone that was never set.
    const names = [...entries].map(([, name]) => name).filter((name) => name !== 'Factory');
    expect(names).toContain('US/Eastern');
    expect(names.filter((name) => findScheduleError('@daily', name) !== null)).toEqual([]);
  });
});

describe('a change of the clocks', () => {
  it.each([
    ['30 2 * * *', 'Europe/Berlin', '03-30T12:00', '03-31T01:00 04-01T00:30'],
    ['30 2 * * *', 'Europe/Berlin', '10-26T12:00', '10-27T00:30 10-28T01:30'],
    ['30 2 * * *', 'Europe/Berlin', '10-27T01:10', '10-28T01:30 10-29T01:30'],
    ['0 2-10/4 * * *', 'Europe/Berlin', '03-30T12:00', '03-31T01:00 03-31T04:00'],
    ['0,30 2,3 * * *', 'Europe/Berlin', '03-30T12:00', '03-31T01:00 03-31T01:30'],
    ['30 * * * *', 'Europe/Berlin', '03-31T00:00', '03-31T00:30 03-31T01:30'],
    ['@hourly', 'Europe/Berlin', '10-26T23:30', '10-27T00:00 10-27T01:00'],
    ['@daily', 'America/Santiago', '09-07T12:00', '09-08T04:00 09-09T03:00'],
    ['30 23 * * *', 'America/Nuuk', '03-30T12:00', '03-31T01:00 04-01T00:30'],
    ['15 2 * * *', 'Australia/Lord_Howe', '10-05T12:00', '10-05T15:30 10-06T15:15'],
    ['30 2 31 3 *', 'Europe/Berlin', '01-01T00:00', '03-31T01:00 03-31T00:30'],
  ])('runs %j in %s after %s at %s', (expression, zone, from, times) => {
    expect(listTimes(expression, 2, zone, `2030-${from}Z`)).toEqual(times.split(' '));
  });
});
