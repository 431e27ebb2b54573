// Takes the zone out of a text, so that chrono never sees it: chrono ignores zones that it does not know.
import { TimeError } from './time-error.ts';
import {
  formatOffset,
  isLocalMeaning,
  listMeanings,
  localZone,
  type Meaning,
  openZone,
  parseOffset,
  type Zone,
} from './zones.ts';

export type WrittenZone = {
  /** The text without its zone. */
  readonly rest: string;
  /** Has several entries if an abbreviation is ambiguous. */
  readonly readings: readonly ZoneReading[];
};

export type ZoneReading = {
  readonly zone: Zone;
  /** A zone that the text names or abbreviates, and whose offset at that time should agree. */
  readonly place: string | null;
};

const namePattern = /(?:^| )([a-z]{2,}(?:\/[a-z][a-z0-9_+-]*){1,2})(?= |$)/;
const offsetPattern =
  /(?:(?<![a-z])(?:gmt|utc) ?[+-]\d\d?|(?<= |:\d\d|:\d\d\.\d{3}|[ap]m)[+-]\d\d)(?::?[0-5]\d)?(?= |$)/g;
const [offsetMin, offsetMax] = [-12 * 60, 14 * 60];

/** Expects the result of `normalise`. @throws TimeError if the zone is unknown or contradictory. */
export function extractZone(text: string, nowMs: number): WrittenZone {
  if (/^\d\d?:\d\d ?-\d\d:\d\d$/.test(text)) throw new TimeError('it looks like a range');
  const name = namePattern.exec(text)?.[1] ?? null;
  const withoutName = text.replace(namePattern, '');
  const offsets = new Set(withoutName.match(offsetPattern)?.map(parseOffset));
  const words = withoutName
    .replace(offsetPattern, ' ')
    .replace(/(?<=\d)(?=(z|utc|gmt)\b)/, ' ')
    .split(' ');
  const [abbreviation, ...others] = words.filter((word) => listMeanings(word).length > 0);
  const rest = words.filter((word) => word !== '' && word !== abbreviation).join(' ');
  const [offset] = offsets;
  if (offset !== undefined && (offset < offsetMin || offset > offsetMax))
    throw new TimeError(`no time zone has the offset ${formatOffset(offset)}`);
  const meanings = listMeanings(abbreviation ?? '').filter(([one]) => one === (offset ?? one));
  const isConsistent = abbreviation === undefined || (meanings.length > 0 && name === null);
  if (offsets.size > 1 || others.length > 0 || !isConsistent)
    throw new TimeError('it has more than one time zone');
  const named = name === null ? null : openZone(name);
  if (offset !== undefined) return { rest, readings: [{ zone: () => offset, place: name }] };
  if (meanings.length > 0) return { rest, readings: chooseMeanings(meanings, nowMs) };
  return { rest, readings: [{ zone: named ?? localZone, place: null }] };
}

function chooseMeanings(meanings: readonly Meaning[], nowMs: number): ZoneReading[] {
  const local = meanings.length > 1 ? meanings.filter((one) => isLocalMeaning(one, nowMs)) : [];
  return (local.length > 0 ? local : meanings)
    .filter(([offset], i, all) => all.findIndex(([other]) => other === offset) === i)
    .map(([offset, place]) => ({ zone: () => offset, place }));
}
