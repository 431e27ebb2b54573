// Reads an English date and time of day with chrono. Only the fields that the text states are taken
// from it, because it guesses the others, and prefers the nearest moment to a past one.
import { casual, type ParsedResult } from 'chrono-node/en';
import { weekdays } from './spelling.ts';
import { ambiguityError, TimeError } from './time-error.ts';
import { dayMs, formatFields, formatOffset, toFields, type Zone } from './zones.ts';

/** See zones.ts for fields. */
export type CalendarReading = {
  /** The fields that the text can mean, the latest first. The caller takes the first that has passed. */
  readonly candidates: readonly number[];
  /** True if the text has no time of day, and therefore means the start of its day. */
  readonly isWholeDay: boolean;
};

type Components = ParsedResult['start'];

/**
 * A date without a year is in the future if it is this close. A log line from a machine whose clock or
 * zone is ahead must not mean last year.
 */
const nearFutureMs = 31 * dayMs;

/** @throws TimeError unless the whole text is one date, one time of day, or both. */
export function readCalendar(text: string, zone: Zone, nowMs: number): CalendarReading {
  const nowFields = toFields(nowMs, zone);
  const today = Math.floor(nowFields / dayMs) * dayMs;
  const start = parseWhole(text, new Date(today));
  const timeMs = readTimeOfDay(text, start);
  const isAgo = /\bago\b/.test(text);
  const days = isAgo ? [readDaysAgo(text, start)] : listDays(text, start, today, timeMs);
  if (!isAgo) for (const day of days) checkWeekday(start, day + (timeMs ?? 0), zone);
  return {
    candidates: days.map((day) => day + (timeMs ?? (isAgo ? nowFields - today : 0))),
    isWholeDay: timeMs === null && !isAgo,
  };
}

function parseWhole(text: string, today: Date): Components {
  // chrono calculates in the local zone, whose clocks do not change at noon.
  const noon = new Date(today.getUTCFullYear(), today.getUTCMonth(), today.getUTCDate(), 12);
  const [result] = casual.parse(text, noon);
  if (result?.text !== text || result.end) throw new TimeError();
  // chrono lets a later part replace an earlier one, and reads "yesterday 3 days ago" as a sum.
  const dayCount =
    text.match(/today|yesterday|tomorrow|ago|jan|feb|mar|apr|may|ju[nl]|aug|sep|oct|nov|dec/g)
      ?.length ?? 0;
  if (dayCount > (/\blast\b/.test(text) ? 0 : 1)) throw new TimeError();
  if (!/\bago\b/.test(text) && /\b(?:day|week|month|year)s?\b/.test(text)) throw new TimeError();
  if (/\blast\b/.test(text) && !result.start.isCertain('weekday')) throw new TimeError();
  return result.start;
}

function readTimeOfDay(text: string, start: Components): number | null {
  if (text.includes('midnight')) {
    if (text === 'midnight') return 0;
    throw ambiguityError('midnight can start or end that day', ['00:00', '23:59:59']);
  }
  const clockCount = text.match(/\d:\d\d(?::\d\d)?(?: ?[ap]m)?|\d ?[ap]m/g)?.length ?? 0;
  if (clockCount > 1 || (clockCount === 1 && !start.isCertain('hour'))) throw new TimeError();
  if (!start.isCertain('hour')) return null;
  if (start.isCertain('timezoneOffset')) throw new TimeError();
  const get = (name: 'hour' | 'minute' | 'second' | 'millisecond'): number =>
    start.isCertain(name) ? (start.get(name) ?? 0) : 0;
  const hour = get('hour');
  if (clockCount === 1)
    return Date.UTC(1970, 0, 1, hour, get('minute'), get('second'), get('millisecond'));
  const minutes = String(get('minute')).padStart(2, '0');
  const hours = hour > 12 ? [hour] : [hour % 12, (hour % 12) + 12];
  throw ambiguityError(
    'a time of day needs a colon, am or pm',
    hours.map((one) => `${one}:${minutes}`),
  );
}

const toDay = (start: Components, year = start.get('year') ?? 0): number =>
  new Date(0).setUTCFullYear(year, (start.get('month') ?? 0) - 1, start.get('day') ?? 0);

function readDaysAgo(text: string, start: Components): number {
  if (
    !/(?:^|^[\d:apm ]+ )(?:\d{1,3} (?:day|week|month|year)s? (?:and )?)+ago(?: (?:at )?[\d:apm ]+)?$/.test(
      text,
    )
  )
    throw new TimeError();
  return toDay(start);
}

function listDays(text: string, start: Components, today: number, timeMs: number | null): number[] {
  const weekday = start.isCertain('weekday') ? start.get('weekday') : null;
  if (start.isCertain('day')) return [readDate(text, start, today)];
  if (start.isCertain('month') || start.isCertain('year')) throw new TimeError('it has no day');
  if (weekday === null) {
    if (timeMs === null) throw new TimeError();
    return [today, today - dayMs];
  }
  const latest = today - ((new Date(today).getUTCDay() - weekday + 7) % 7) * dayMs;
  const days = [latest, latest - 7 * dayMs];
  return /\blast\b/.test(text) ? days.filter((day) => day < today) : days;
}

function checkWeekday(start: Components, fields: number, zone: Zone): void {
  const [written, actual] = [start.get('weekday') ?? 0, new Date(fields).getUTCDay()];
  if (!start.isCertain('weekday') || written === actual) return;
  const nearest = fields + (((written - actual + 10) % 7) - 3) * dayMs;
  throw ambiguityError(
    'the weekday does not match the date',
    [fields, nearest].map(
      (one) => `"${formatWeekday(one)} ${formatFields(one)} ${formatOffset(zone(one))}"`,
    ),
  );
}

function readDate(text: string, start: Components, today: number): number {
  if (start.isCertain('year')) {
    if (/today|yesterday|tomorrow/.test(text) || text.includes(`${start.get('year')}`))
      return toDay(start);
    throw new TimeError('a year needs four digits');
  }
  const year = new Date(today).getUTCFullYear();
  const day =
    [year + 1, year].map((one) => toDay(start, one)).find((one) => one <= today + nearFutureMs) ??
    toDay(start, year - 1);
  // 29 February, in a year that has none.
  if (new Date(day).getUTCDate() !== start.get('day')) throw new TimeError('it needs a year');
  return day;
}

export const formatWeekday = (fields: number): string =>
  (weekdays[new Date(fields).getUTCDay()] ?? '').replace(/^./, (first) => first.toUpperCase());
