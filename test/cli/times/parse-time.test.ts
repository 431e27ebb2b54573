import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { CliError } from '../../../src/cli/kit/output/cli-error.ts';
import { parsePastPoint } from '../../../src/cli/kit/times/restore-point.ts';

afterEach(() => {
  vi.unstubAllEnvs();
});

const berlin = 'Europe/Berlin';
const newYork = 'America/New_York';

/** By default, it is Tuesday 00:10 in Berlin. */
function parse(text: string, zone = berlin, now = '2026-12-28T23:10:00Z') {
  vi.stubEnv('TZ', zone);
  const spy = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(now));
  onTestFinished(() => spy.mockRestore());
  const lines: string[] = [];
  const point = parsePastPoint(
    '--to',
    text,
    (line) => lines.push(line),
    (reason) => new CliError(reason),
  );
  const utc =
    point.kind === 'time'
      ? new Date(point.wallMs).toISOString().replace(/(:00)?\.000Z|Z/, '')
      : null;
  return { point, utc, lines };
}

const zones = [berlin, 'UTC', newYork, 'Asia/Kolkata', 'Pacific/Auckland'];

describe('a time with a zone means the same everywhere', () => {
  it.each([
    '2026-12-24T16:29:12Z',
    '2026-12-24 17:29:12 +01:00',
    '2026-12-24t16:29:12.000000000z',
    '2026-12-24 17:29:12+01',
    '2026-12-24T17:29:12+01:00[Europe/Berlin]',
    '2026-12-24 11:29:12 America/New_York',
    '2026-12-24 21:59:12 UTC+5:30',
    '2026-12-24 17:29:12.000000123 +0100 CET m=+0.001',
    '20261224T162912Z',
    '"time":"2026-12-24T16:29:12.000Z",',
    '@1798129752',
    '@1798129752000',
    '@1798129752000000',
    '1798129752 +0100',
    'Thu Dec 24 16:29:12 UTC 2026',
    ' \tTHU DEC 24 16:29:12 utc 2026\r\n',
    'Thu Dec 24 11:29:12 AM EST 2026',
    'Thu Dec 24 13:29:12 -03 2026',
    'Thu Dec 24 22:14:12 +0545 2026',
    'Fri Dec 25 05:29:12 NZDT 2026',
    'Thu, 24 Dec 2026 17:29:12 +0100',
    'Thu, 24 Dec 2026 10:29:12 -0600 (CST)',
    'Date:   Thu Dec 24 17:29:12 2026 +0100',
    'Thu, 24 Dec 2026 16:29:12 GMT',
    'Thursday, 24-Dec-26 16:29:12 GMT',
    'Thu Dec 24 2026 17:29:12 GMT+0100 (Mitteleuropäische Normalzeit)',
    'Thu 2026-12-24 17:29:12 CET',
    '[24/Dec/2026:17:29:12 +0100]',
    'Thu 24 Dec 17:29:12 CET 2026',
    'Thursday 24 December 2026 05:29:12 PM CET',
  ])('%j', (text) => {
    for (const zone of zones) expect(parse(text, zone).utc).toBe('2026-12-24T16:29:12');
  });
});

it.each([
  'Di 3. Mär 09:05:02 CET 2026',
  'mar. 03 mars 2026 09:05:02 CET',
  'mar 03 mar 2026 09:05:02 CET',
  'mar 3 mar 2026, 09:05:02, CET',
  'di  3 mrt 2026  9:05:02 CET',
  'Вт 03 мар 2026 09:05:02 CET',
  'Út 3. března 2026, 09:05:02 CET',
  'ti 3.3.2026 09.05.02 +0100',
  '2026年  3月  3日 火曜日 17:05:02 JST',
  '2026. 03. 03. (화) 17:05:02 KST',
])('reads the output of date in another language: %s', (text) => {
  expect(parse(text).utc).toBe('2026-03-03T08:05:02');
});

it.each([
  ['17:29:12', '2026-12-28T16:29:12'],
  ['5:29:12\u202fPM', '2026-12-28T16:29:12'],
  ['[17:29:12.5]', '2026-12-28T16:29:12.500'],
  ['23:50', '2026-12-28T22:50'],
  ['00:05', '2026-12-28T23:05'],
  ['23:05 UTC', '2026-12-28T23:05'],
  ['23:50Z', '2026-12-27T23:50'],
  ['5 p.m.', '2026-12-28T16:00'],
  ['noon', '2026-12-28T11:00'],
  ['midnight', '2026-12-28T23:00'],
  ['today', '2026-12-28T23:00'],
  ['Yesterday', '2026-12-27T23:00'],
  ['yesterday 17:00', '2026-12-28T16:00'],
  ['yesterday at 5pm UTC', '2026-12-27T17:00'],
  ['last friday', '2026-12-24T23:00'],
  ['friday 17:00', '2026-12-25T16:00'],
  ['tuesday 17:00', '2026-12-22T16:00'],
  ['last tuesday 00:05', '2026-12-21T23:05'],
  ['2026-12-24', '2026-12-23T23:00'],
  ['2026-12-24 17:29:12', '2026-12-24T16:29:12'],
  ['2026/7/4 17:29', '2026-07-04T15:29'],
  ['Dec  4 17:29:12', '2026-12-04T16:29:12'],
  ['Mar 4 17:29:12.123456', '2026-03-04T16:29:12.123'],
  ['I1224 17:29:12.123456', '2026-12-24T16:29:12.123'],
  ['December 24th, 2026 at 5pm', '2026-12-24T16:00'],
  ['12/24/2026, 5:29:12\u202fPM', '2026-12-24T16:29:12'],
  ['24/12/2026', '2026-12-23T23:00'],
  ['03.04.2026', '2026-04-02T22:00'],
  ['Fri 03/04/2026', '2026-04-02T22:00'],
  ['now', '2026-12-28T23:10'],
  ['1h30m', '2026-12-28T21:40'],
  ['1H 30M', '2026-12-28T21:40'],
  ['1 hour and 30 mins ago', '2026-12-28T21:40'],
  ['An hour ago\r', '2026-12-28T22:10'],
  ['half an hour ago', '2026-12-28T22:40'],
  ['two hours ago', '2026-12-28T21:10'],
  ['1 day 2 mins', '2026-12-27T23:08'],
  ['1.5 s ago', '2026-12-28T23:09:58.500'],
  ['3 h ago', '2026-12-28T20:10'],
  ['-5m', '2026-12-28T23:05'],
  ['last week', '2026-12-21T23:10'],
  ['2 days ago at 17:00', '2026-12-27T16:00'],
  ['10 months ago', '2026-02-27T23:10'],
  ['1 year, 1 month ago', '2025-11-28T23:10'],
  ['99999999999d', '1970-01-01T00:00'],
])('in Berlin, %j is %s UTC', (text, utc) => {
  expect(parse(text).utc).toBe(utc);
});

it.each([
  ['17:29', newYork, undefined, '2026-12-28T22:29'],
  ['yesterday', 'Pacific/Auckland', undefined, '2026-12-27T11:00'],
  ['Dec 31 23:59', 'UTC', '2027-01-01T00:10Z', '2026-12-31T23:59'],
  ['Dec 24 12:00 IST', 'Asia/Kolkata', undefined, '2026-12-24T06:30'],
  ['Jul 24 12:00 IST', 'Europe/Dublin', undefined, '2026-07-24T11:00'],
  ['Dec 24 12:00 CST', 'America/Mexico_City', undefined, '2026-12-24T18:00'],
  ['Dec 24 12:00 PST', 'America/Vancouver', undefined, '2026-12-24T20:00'],
  ['2026年 12月 24日 星期四 12:00:00 CST', 'Asia/Shanghai', undefined, '2026-12-24T04:00'],
  ['Sun Oct 25 02:30:00 CEST 2026', berlin, undefined, '2026-10-25T00:30'],
  ['02:30', berlin, '2026-10-25T01:10Z', '2026-10-25T00:30'],
  ['yesterday 12:00', berlin, '2026-10-25T12:00Z', '2026-10-24T10:00'],
  ['1 day ago', berlin, '2026-10-25T12:00Z', '2026-10-24T12:00'],
  ['Sep 6', 'America/Santiago', undefined, '2026-09-06T04:00'],
])('reads %j in %s', (text, zone, now, utc) => {
  expect(parse(text, zone, now)).toMatchObject({ utc, lines: [expect.any(String)] });
});

it.each([
  ['03/04/2026', berlin, '"2026-03-04 00:00:00 +01:00" or "2026-04-03 00:00:00 +02:00"'],
  [
    'Oct 25 02:30',
    berlin,
    'twice; write "2026-10-25 02:30:00 +02:00" or "2026-10-25 02:30:00 +01:00"',
  ],
  [
    'Mar 29 02:30',
    berlin,
    'skipped that time; write "2026-03-29 01:30:00 +01:00" or "2026-03-29 03:30:00 +02:00"',
  ],
  ['11/01/2026 01:30', newYork, 'twice'],
  ['Dec 24 12:00 IST', berlin, '"2026-12-24 12:00:00 +05:30" (Asia/Kolkata) or'],
  [
    'Dec 24 12:00 CST',
    newYork,
    '(America/Chicago) or "2026-12-24 12:00:00 +08:00" (Asia/Shanghai) or',
  ],
  [
    'Fri Dec 24 12:00 2026',
    berlin,
    '"Thu 2026-12-24 12:00:00 +01:00" or "Fri 2026-12-25 12:00:00 +01:00"',
  ],
  ['yesterday at 5', berlin, '5:00 or 17:00'],
  ['yesterday midnight', berlin, 'start or end'],
  ['2M', berlin, '2m or "2 months ago"'],
])('names the readings of %j in %s', (text, zone, readings) => {
  expect(() => parse(text, zone)).toThrow(`--to "${text}" is ambiguous: `);
  expect(() => parse(text, zone)).toThrow(readings);
});

it.each([
  ['Thu Dec 24 17:29:12 XYZ 2026', 'unknown word or time zone "xyz"'],
  ['17:29 ET', 'unknown word or time zone "et"'],
  ['17:29 Europe/Bonn', 'unknown time zone'],
  ['17:29 +0200 CET', 'more than one time zone'],
  ['17:29 +1900', 'no time zone has'],
  ['17:29 +99:30', 'no time zone has the offset +99:30'],
  ['09:00-10:00', 'a range'],
  ['Dec 24 17', 'four digits'],
  ['12/24/26', 'four digits'],
  ['Dec 2026', 'no day'],
  ['@17981297520', 'digits'],
  ['tomorrow', 'in the future'],
  ['Dec 29 00:20', 'in the future'],
  ['Jan 2', 'in the future'],
  ...[
    '',
    '10 ago',
    'a few minutes ago',
    'last night',
    'next friday',
    'friday last week',
    'yesterday 3 days ago',
    'yesterday 17:00 5',
    '17:00 5pm',
    '2026-13-01',
    '2026-02-30',
    '2026-02-03T10:00+99:00',
    '2026-02-03T10:00+01:60',
    'Feb 30 17:00',
    '25:00',
    '17:29:12 error',
    'x'.repeat(1000),
  ].map((text) => [text, 'expected a revision or a valid time']),
])('rejects %j', (text, reason) => {
  expect(() => parse(text)).toThrow(reason);
});

it.each([
  ['2026-10-25 02:30', 'write "2026-10-25 02:30:00 +02:00" or "2026-10-25 02:30:00 +01:00"'],
  ['2026-03-29 02:30', 'skipped that time'],
  ['Jul 4 12:00 EST', 'write "2026-07-04 12:00:00 -04:00" or "2026-07-04 12:00:00 -05:00"'],
])('rejects %j, which daylight saving makes ambiguous', (text, reason) => {
  expect(() => parse(text, berlin)).toThrow(reason);
});

it('warns about a local zone without a name', () => {
  expect(parse('17:00', 'Europe/Bonn')).toMatchObject({
    utc: '2026-12-28T17:00',
    lines: [expect.any(String), expect.stringContaining('TZ=Europe/Bonn is not')],
  });
});

it('reports the moment in a form that it accepts', () => {
  const moment = 'Mon 2026-12-28 17:00:00 +01:00';
  const { lines, utc } = parse('yesterday 17:00');
  expect(lines).toEqual([
    `interpreting --to "yesterday 17:00" as ${moment} (Europe/Berlin), 7h10m ago`,
  ]);
  expect(parse(moment, newYork).utc).toBe(utc);
});

it('reads a bare number as a revision, and marks one that looks like a Unix time', () => {
  expect(parse('2026')).toMatchObject({ point: { kind: 'revision', revision: 2026 }, lines: [] });
  expect(parse('1798129752').point).toMatchObject({ revision: 1798129752, resemblesTime: true });
  expect(parse('doozer:1798129752').point).toEqual({ kind: 'revision', revision: 1798129752 });
});
