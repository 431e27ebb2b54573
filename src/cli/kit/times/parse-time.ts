// Turns a time that a person typed or pasted into one instant. docs/reference/command-line.md lists the forms.
import { limits } from '../../../base/index.ts';
import { type CalendarReading, readCalendar } from './calendar.ts';
import { translate } from './languages.ts';
import { parseLooseSpan, parseSpan } from './spans.ts';
import { normalise, spellOutDates } from './spelling.ts';
import { ambiguityError, TimeError } from './time-error.ts';
import { type ParsedTimestamp, parseTimestamp } from './timestamp.ts';
import { extractZone, type ZoneReading } from './written-zone.ts';
import {
  findInstants,
  formatInZone,
  formatOffset,
  getLocalZoneName,
  localZone,
  minuteMs,
  openZone,
  type Zone,
} from './zones.ts';

export type ParsedTime = { readonly unixMs: number; readonly warning: string | null };

/** The result can be in the future. @throws TimeError unless the whole text means one instant. */
export function parseTime(given: string, nowMs: number): ParsedTime {
  const trimmed = given.trim();
  if (trimmed.length > limits.timeCharactersMax) throw new TimeError();
  // Scripts rely on these two forms, so they come first. They also do not load chrono.
  const timestamp = parseTimestamp(trimmed);
  if (timestamp !== null) return checkTimestamp(timestamp, trimmed);
  const text = normalise(trimmed);
  const count = /^-?([\d.]+) ?M(?: ago)?$/.exec(trimmed)?.[1];
  if (count !== undefined)
    throw ambiguityError('M can mean minutes or months', [`${count}m`, `"${count} months ago"`]);
  const spanMs = parseSpan(trimmed) ?? parseLooseSpan(text);
  const unixMs = spanMs === null ? parseUnixTime(text) : nowMs - spanMs;
  return unixMs === null ? parseDateAndTime(text, nowMs) : { unixMs, warning: null };
}

/** @throws TimeError if a change of the clocks makes the timestamp ambiguous. */
function checkTimestamp({ localFields, unixMs }: ParsedTimestamp, text: string): ParsedTime {
  if (localFields === null) return { unixMs, warning: null };
  const { instants, isSkipped } = findInstants(localFields, localZone);
  const other = instants.find((one) => Math.abs(one - unixMs) >= 60_000);
  if (other === undefined || !text.includes(':')) return { unixMs, warning: checkLocalZone() };
  const readings = [unixMs, other].map((one) => `"${formatInZone(one, localZone)}"`);
  throw ambiguityError(describeClockChange(isSkipped), readings);
}

const describeClockChange = (isSkipped: boolean): string =>
  isSkipped
    ? 'the clocks went forward and skipped that time'
    : 'the clocks went back and showed that time twice';

function checkLocalZone(): string | null {
  const { TZ } = process.env;
  if (!TZ || getLocalZoneName() !== null) return null;
  return `TZ=${TZ} is not the name of a time zone, such as Europe/Berlin; check the offset`;
}

/** Parses `@SECONDS`, also in ms, µs or ns, and git's raw format. */
function parseUnixTime(text: string): number | null {
  const [, digits, fraction = ''] =
    /^@ ?(\d+)(\.\d+)?(?: [+-]\d{4})?$/.exec(text) ?? /^(\d{10}) [+-]\d{4}$/.exec(text) ?? [];
  if (digits === undefined) return null;
  if (digits.length <= 10) return Math.round(Number(digits + fraction) * 1000);
  if ([13, 16, 19].includes(digits.length)) return Number(digits.slice(0, 13));
  throw new TimeError('a Unix time has up to 10 digits, or 13, 16 or 19');
}

function parseDateAndTime(text: string, nowMs: number): ParsedTime {
  if (/^[\d.]+$/.test(text) && !/\..*\./.test(text))
    throw new TimeError('a number needs a unit, or @ before it if it is a Unix time');
  const { readings: zones, rest } = extractZone(text, nowMs);
  const spellings = spellOutDates(rest).flatMap(translate);
  const found = new Map<number, ZoneReading>();
  const errors: TimeError[] = [];
  for (const reading of zones) {
    for (const spelling of spellings) {
      let calendar: CalendarReading;
      try {
        calendar = readCalendar(spelling, reading.zone, nowMs);
      } catch (error) {
        // The date or its weekday rules out this reading.
        if (!(error instanceof TimeError)) throw error;
        errors.push(error);
        continue;
      }
      found.set(chooseInstant(calendar, reading.zone, nowMs), reading);
    }
  }
  const [first, second] = found;
  if (first === undefined) throw errors[0] ?? new TimeError();
  if (second === undefined) return { unixMs: first[0], warning: checkZone(...first) };
  const isZoneAmbiguous = zones.length > 1;
  throw ambiguityError(
    isZoneAmbiguous
      ? 'several time zones have that abbreviation'
      : 'the day or the month can come first',
    [...found].map(
      ([unixMs, { place, zone }]) =>
        `"${formatInZone(unixMs, zone)}"${isZoneAmbiguous ? ` (${place})` : ''}`,
    ),
  );
}

/** Returns the latest candidate that has passed, or else the last one. */
function chooseInstant(
  { candidates, isWholeDay }: CalendarReading,
  zone: Zone,
  nowMs: number,
): number {
  const all = candidates.map((fields) => findInstants(fields, zone));
  const chosen = all.find(({ instants }) => Math.min(...instants) <= nowMs) ?? all.at(-1);
  const [first, second] = chosen?.instants ?? [];
  if (chosen === undefined || first === undefined) throw new TimeError();
  if (second === undefined) return first;
  const { isSkipped } = chosen;
  if (isWholeDay) return isSkipped ? second : first;
  if (!isSkipped && first <= nowMs && nowMs < second) return first;
  const readings = [first, second].map((unixMs) => `"${formatInZone(unixMs, zone)}"`);
  throw ambiguityError(describeClockChange(isSkipped), readings);
}

/** People write CET or EST in summer too, when they mean an hour earlier. */
function checkZone(unixMs: number, { place, zone }: ZoneReading): string | null {
  if (zone === localZone) return checkLocalZone();
  if (place === null) return null;
  const [written, actual] = [zone(unixMs), openZone(place)(unixMs)];
  if (written === actual || written === localZone(unixMs)) return null;
  throw ambiguityError(`${place} had the offset ${formatOffset(actual)} at that time`, [
    `"${formatInZone(unixMs + (written - actual) * minuteMs, openZone(place))}"`,
    `"${formatInZone(unixMs, zone)}"`,
  ]);
}
