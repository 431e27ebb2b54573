// Rewrites the spellings that programs print into those that chrono reads, and reads in only one way.
import { TimeError } from './time-error.ts';

export const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
export const weekdays = 'sun mon tue wed thu fri sat'.split(' ');
const numberWords = 'one two three four five six seven eight nine ten eleven twelve'.split(' ');

/** Returns `text` in lower case, with single blanks, and without the punctuation around its parts. */
export function normalise(text: string): string {
  return (
    text
      .normalize('NFKC')
      .toLowerCase()
      .replace(/\p{Cf}/gu, '')
      .replace(/[\u2010-\u2013\u2212]/g, '-')
      .replace(/\s+/g, ' ')
      // The labels of git, HTTP and JSON logs.
      .replace(/^"?(?:(?:author|commit)?date|last-modified|time|ts)"? ?[:=]/, '')
      // JavaScript's name for the offset, in any language, and Go's monotonic clock.
      .replace(/(?<=gmt[+-]\d{4}) \(.*\)| m=[+-][\d.]+$/, '')
      .replace(/^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d)/, '$1-$2-$3 $4:$5:$6')
      .replace(
        /(?<=:\d\d:\d\d)[.,](\d+)/,
        (_, digits: string) => `.${digits.padEnd(3, '0').slice(0, 3)}`,
      )
      .replace(/[\s,"'`\u2018\u2019\u201c\u201d()[\]]+/g, ' ')
      .replace(/(?<=\d)(?:[t_]| @ )(?=\d\d:)|(?<=\/\d{4}):/, ' ')
      .replace(/(?<![a-z])([ap])\. ?m\b\.?/, '$1m')
      .replace(/(?<=\d{4} )(\d\d?)\.(\d\d)\.(\d\d)(?= |$)/, '$1:$2:$3')
      .replace(/(?<=\p{L})\.(?= |$)|(?<=(?:^| )\d\d?)\.(?= \p{L})|(?<=:\d\d)\.$/gu, '')
      .trim()
      .replace(/^half an hour\b/, '30 minutes')
      .replace(/^an? /, '1 ')
      .replace(/^last (hour|week|month|year)$/, '1 $1 ago')
      .replace(/(?<!\S)[a-z]+(?= )/g, (word) => String(numberWords.indexOf(word) + 1 || word))
      .replace(/\b(?:noon|midday)\b/, '12:00')
  );
}

/** Returns `text` with a month's name instead of its number: twice if day and month can be swapped. */
export function spellOutDates(text: string): string[] {
  const spell = (match: string, day = '', month = '', year = ''): string[] => {
    const name = months[Number(month) - 1];
    return name === undefined ? [] : [text.replace(match, `${day} ${name} ${year}`.trim())];
  };
  const yearFirst =
    /(?<!\S)(\d{4}) ?[-/.年년] ?(\d\d?) ?[-/.月월] ?(\d\d?)(?: ?[.日일])?(?!\S)/.exec(text);
  if (yearFirst !== null) return spell(yearFirst[0], yearFirst[3], yearFirst[2], yearFirst[1]);
  const klog = /^[iwef](\d\d)(\d\d)(?= \d\d:)/.exec(text);
  if (klog !== null) return spell(klog[0], klog[2], klog[1]);
  // HTTP's obsolete format. Its weekday confirms which number is the year.
  const rfc850 = /^([a-z]+day \d\d)-([a-z]{3})-(\d\d) /;
  if (rfc850.test(text)) return [text.replace(rfc850, '$1 $2 20$3 ')];
  const [match, first, separator, second, year] =
    /(?<!\S)(\d\d?)([-/.])(\d\d?)\2(\d+)(?!\S)/.exec(text) ??
    /(?<!\S)(\d\d?)(\/)(\d\d?)(?!\S)/.exec(text) ??
    [];
  if (match === undefined) return [text.replace(/(?<=\d)[-/]([a-z]{3})[-/](?=\d{4})/, ' $1 ')];
  if (year !== undefined && year.length !== 4) throw new TimeError('a year needs four digits');
  const dayFirst = spell(match, first, second, year);
  // No country writes the month first with dots.
  return separator === '.' ? dayFirst : [...spell(match, second, first, year), ...dayFirst];
}
