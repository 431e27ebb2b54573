// Translates the months and weekdays that `date` prints in other languages. chrono's own locales read
// prose, and not that order of fields.
import { months, weekdays } from './spelling.ts';
import { TimeError } from './time-error.ts';

const languages = 'cs da de es fi fr it ja ko nb nl pl pt ru sv tr uk zh'.split(' ');

const monthPattern =
  /^(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|(?:nov|dec)(?:ember)?)$/;
const weekdayPattern =
  /^(?:(?:sun|mon|tues|wednes|thurs|fri|satur)day|sun|mon|tues?|wed|thu(?:rs?)?|fri|sat)$/;
/** Leaves out the words for which chrono guesses, such as "morning", "few" and "this". */
const otherPattern =
  /^(?:[ap]m|at|on|of|and|st|nd|rd|th|last|ago|today|yesterday|tomorrow|midnight|(?:day|week|month|year)s?)$/;

/** Words that `date` puts between the fields. */
const fillerPattern = / (?:de|kl|г|р)(?= )/g;

/** Returns the English readings of `text`. @throws TimeError if a word is unknown. */
export function translate(text: string): string[] {
  const words = text.match(/\p{L}+/gu) ?? [];
  const unknown = words.filter(
    (word) => ![monthPattern, weekdayPattern, otherPattern].some((pattern) => pattern.test(word)),
  );
  // "mar" is also Tuesday in French, Italian and Spanish.
  if (unknown.length === 0 && words.filter((word) => monthPattern.test(word)).length < 2)
    return [text];
  const bare = text.replace(fillerPattern, '');
  const readings = new Set(languages.flatMap((language) => translateFrom(language, bare)));
  if (readings.size > 0) return [...readings];
  throw new TimeError(unknown.length > 0 ? `unknown word or time zone "${unknown.at(-1)}"` : '');
}

function translateFrom(language: string, text: string): string[] {
  // Only an East Asian weekday follows the date. Any other word there is probably a zone.
  const [, weekday, day, month = '', rest] =
    /^(?:([\p{L}-]+) )?(\d\d?) (\p{L}+)((?: [\d:.]+| [ap]m)*)$/u.exec(
      text
        .replace(/^(\d\d? [a-z]{3} \d{4}) ([\p{sc=Han}\p{sc=Hangul}]+)/u, '$2 $1')
        .replace(/^(\p{L}+) (\p{L}+) (\d\d?) /u, '$1 $3 $2 '),
    ) ?? [];
  if (day === undefined) return [];
  // `spellOutDates` has given a numeric month its English name.
  const monthNames = months.includes(month) ? [month] : findNames(language, 'month', month);
  if (monthNames.length !== 1) return [];
  const dayNames = weekday === undefined ? [''] : findNames(language, 'weekday', weekday);
  return dayNames.map((name) => `${name} ${day} ${monthNames[0]}${rest}`.trim());
}

/** Returns the English names of the months or weekdays that `word` abbreviates in `language`. */
function findNames(language: string, field: 'month' | 'weekday', word: string): string[] {
  // With a day, the month has the grammatical case that it has in a date.
  const formats = (['long', 'short'] as const).map(
    (width) =>
      new Intl.DateTimeFormat(language, { [field]: width, day: 'numeric', timeZone: 'UTC' }),
  );
  // Turkish contracts its weekdays: Prş is Perşembe.
  const pattern = new RegExp(
    `^${[...word].join(language === 'tr' && field === 'weekday' ? '.*' : '')}`,
  );
  const isMatch = (unixMs: number): boolean =>
    formats.some((format) => {
      const part = format.formatToParts(unixMs).find(({ type }) => type === field);
      const name = part?.value.toLowerCase().replace('.', '') ?? '';
      return name === word || (word.length >= (field === 'month' ? 3 : 2) && pattern.test(name));
    });
  // 1 January 2023 was a Sunday.
  return field === 'month'
    ? months.filter((_, i) => isMatch(Date.UTC(2023, i, 1)))
    : weekdays.filter((_, i) => isMatch(Date.UTC(2023, 0, 1 + i)));
}
