// Converts between instants and the fields of a clock. "Fields" are a date and time of day, stored
// as the Unix time in ms that they would be in UTC.
import { TimeError } from './time-error.ts';

/** Returns the offset from UTC at an instant, in minutes. */
export type Zone = (unixMs: number) => number;

export const minuteMs = 60_000;
export const dayMs = 86_400_000;

export const localZone: Zone = (unixMs) => -new Date(unixMs).getTimezoneOffset();

/** Returns `null` if Node does not recognise the value of `TZ`. */
export function getLocalZoneName(): string | null {
  const name: string | undefined = new Intl.DateTimeFormat('en-US').resolvedOptions().timeZone;
  return name === undefined || name === 'Etc/Unknown' ? null : name;
}

function createZoneNamer(timeZone: string | undefined, timeZoneName: 'long' | 'longOffset') {
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName });
  return (unixMs: number): string =>
    format.formatToParts(unixMs).find(({ type }) => type === 'timeZoneName')?.value ?? '';
}

/** @throws TimeError unless `name` is a zone such as `Europe/Berlin`. */
export function openZone(name: string): Zone {
  try {
    const getOffset = createZoneNamer(name, 'longOffset');
    return (unixMs) => parseOffset(getOffset(unixMs));
  } catch {
    throw new TimeError(`unknown time zone "${name}"`);
  }
}

/** Returns the minutes of the offset in `text`, such as `+01`, `-0330` or `GMT+5:30`, or else 0. */
export function parseOffset(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d?):?(\d\d)?(?!\d)/.exec(text) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}

export function formatOffset(minutes: number): string {
  const parts = [Math.abs(minutes) / 60, Math.abs(minutes) % 60];
  const clock = parts.map((part) => String(Math.floor(part)).padStart(2, '0')).join(':');
  return `${minutes < 0 ? '-' : '+'}${clock}`;
}

/** Formats fields as `2026-12-24 17:29:12`, with milliseconds if there are any. */
export const formatFields = (fields: number): string =>
  new Date(fields)
    .toISOString()
    .replace(/(\.000)?Z/, '')
    .replace('T', ' ');

export const toFields = (unixMs: number, zone: Zone): number => unixMs + zone(unixMs) * minuteMs;

export const formatInZone = (unixMs: number, zone: Zone): string =>
  `${formatFields(toFields(unixMs, zone))} ${formatOffset(zone(unixMs))}`;

/**
 * Returns the instants that `fields` can mean, in order. There are two if the clocks went back and
 * showed them twice, or went forward and skipped them.
 */
export function findInstants(
  fields: number,
  zone: Zone,
): { readonly instants: readonly number[]; readonly isSkipped: boolean } {
  const offsets = new Set([zone(fields - dayMs), zone(fields + dayMs)]);
  const all = [...offsets].map((offset) => fields - offset * minuteMs).sort((a, b) => a - b);
  const shown = all.filter((unixMs) => toFields(unixMs, zone) === fields);
  return { instants: shown.length > 0 ? shown : all, isSkipped: shown.length === 0 };
}

/** An offset in minutes, and a zone that uses it. */
export type Meaning = readonly [offset: number, place: string];

/**
 * The abbreviations of the tz database, which `date` prints, and the German ones. chrono's own table
 * picks one meaning of each without notice.
 */
// biome-ignore format: a table
const abbreviations = new Map<string, readonly Meaning[]>(Object.entries({
  z: [[0, 'UTC']], ut: [[0, 'UTC']], utc: [[0, 'UTC']], gmt: [[0, 'UTC']],
  wet: [[0, 'Europe/Lisbon']], west: [[60, 'Europe/Lisbon']], bst: [[60, 'Europe/London']],
  cet: [[60, 'Europe/Berlin']], cest: [[120, 'Europe/Berlin']],
  met: [[60, 'Europe/Berlin']], mest: [[120, 'Europe/Berlin']],
  mez: [[60, 'Europe/Berlin']], mesz: [[120, 'Europe/Berlin']],
  eet: [[120, 'Europe/Athens']], eest: [[180, 'Europe/Athens']], msk: [[180, 'Europe/Moscow']],
  wat: [[60, 'Africa/Lagos']], cat: [[120, 'Africa/Maputo']], eat: [[180, 'Africa/Nairobi']],
  sast: [[120, 'Africa/Johannesburg']],
  ist: [[330, 'Asia/Kolkata'], [120, 'Asia/Jerusalem'], [60, 'Europe/Dublin']],
  idt: [[180, 'Asia/Jerusalem']], pkt: [[300, 'Asia/Karachi']], hkt: [[480, 'Asia/Hong_Kong']],
  wib: [[420, 'Asia/Jakarta']], wita: [[480, 'Asia/Makassar']], wit: [[540, 'Asia/Jayapura']],
  jst: [[540, 'Asia/Tokyo']], kst: [[540, 'Asia/Seoul']], chst: [[600, 'Pacific/Guam']],
  awst: [[480, 'Australia/Perth']],
  acst: [[570, 'Australia/Adelaide']], acdt: [[630, 'Australia/Adelaide']],
  aest: [[600, 'Australia/Sydney']], aedt: [[660, 'Australia/Sydney']],
  nzst: [[720, 'Pacific/Auckland']], nzdt: [[780, 'Pacific/Auckland']],
  nst: [[-210, 'America/St_Johns']], ndt: [[-150, 'America/St_Johns']],
  ast: [[-240, 'America/Halifax']], adt: [[-180, 'America/Halifax']],
  est: [[-300, 'America/New_York']], edt: [[-240, 'America/New_York']],
  cst: [[-360, 'America/Chicago'], [480, 'Asia/Shanghai'], [480, 'Asia/Taipei'], [-300, 'America/Havana']],
  cdt: [[-300, 'America/Chicago'], [-240, 'America/Havana']],
  mst: [[-420, 'America/Denver']], mdt: [[-360, 'America/Denver']],
  pst: [[-480, 'America/Los_Angeles'], [480, 'Asia/Manila']], pdt: [[-420, 'America/Los_Angeles']],
  akst: [[-540, 'America/Anchorage']], akdt: [[-480, 'America/Anchorage']],
  hst: [[-600, 'Pacific/Honolulu']], hdt: [[-540, 'America/Adak']], sst: [[-660, 'Pacific/Pago_Pago']],
}));

/** Returns the meanings of an abbreviation in lower case, or none if it is unknown. */
export const listMeanings = (abbreviation: string): readonly Meaning[] =>
  abbreviations.get(abbreviation) ?? [];

/**
 * Returns true if the local zone has the same name as the meaning's zone, in the season of its offset.
 * The offset alone would mistake New York's winter for Cuba's CST.
 */
export function isLocalMeaning([offset, place]: Meaning, nowMs: number): boolean {
  const [zone, year] = [openZone(place), new Date(nowMs).getUTCFullYear()];
  const [getName, getLocalName] = [
    createZoneNamer(place, 'long'),
    createZoneNamer(undefined, 'long'),
  ];
  return [Date.UTC(year, 0, 15), Date.UTC(year, 6, 15)].some(
    (unixMs) => zone(unixMs) === offset && getName(unixMs) === getLocalName(unixMs),
  );
}
