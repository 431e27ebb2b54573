// Recognises the cron expressions that croner would read differently from their author, or reject without a remedy.
import { truncateForMessage } from '../../base/index.ts';

export type Mistake = {
  readonly reason: string;
  readonly remedy?: string;
  /** The same schedule in this dialect. It is not checked. */
  readonly translation?: string;
};

const weekdayNames = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];
/** The numbers in a weekday field, except for a step and the count after `#`. */
const weekdayNumbers = /(?<![#/\d])\d+/g;

const quote = (text: string): string => JSON.stringify(truncateForMessage(text));

export const splitFields = (expression: string): string[] => expression.match(/\S+/g) ?? [];

/** Returns true for a day or weekday field that crontab(5) does not count as restricted. */
export const isStarred = (field: string): boolean => /^[*?]/.test(field);

export function findMistake(expression: string): Mistake | null {
  const text = expression.trim();
  const fields = splitFields(text.replace(/^cron\((.*)\)$/, '$1'));
  if (/^(CRON_)?TZ=/.test(text))
    return { reason: 'it names a time zone', remedy: 'pass the zone separately, as "timeZone"' };
  if (/^["'`‘“]/.test(text)) return { reason: 'it is in quotes', remedy: 'remove them' };
  if (/^@reboot$/i.test(text))
    return { reason: 'a cluster has no single start', remedy: 'use "once" or "lead" instead' };
  if (/^@(yearly|annually|monthly|weekly|daily|midnight|hourly)$/i.test(text)) return null;
  // croner would read it as a single date.
  if (text.includes(':')) return { reason: 'it has a colon' };
  return findYearField(fields) ?? findWrongCount(fields) ?? findAmbiguousDays(fields);
}

/** AWS and Quartz end with the year, and have a `?` as the day or the weekday. AWS has no second. */
function findYearField(fields: readonly string[]): Mistake | null {
  if (fields.length !== 6 && fields.length !== 7) return null;
  const [day, , weekday, year = ''] = fields.slice(-4);
  const hasQuestionMark = day === '?' || weekday === '?';
  const isAnyYear = year === '*' && (hasQuestionMark || fields.length === 7);
  if (!isAnyYear && !/^\d{4}/.test(year)) return null;
  const reason = `its last field is a year, as in ${fields.length === 6 ? 'AWS' : 'Quartz'}`;
  if (!isAnyYear || !hasQuestionMark) return { reason };
  return { reason, translation: translate(fields.slice(0, -1)) };
}

/** Rewrites the fields of AWS or Quartz, in which Sunday is 1 and `5/15` is a step from 5. */
function translate(fields: readonly string[]): string {
  const lastValues = ['59', '59', '23', '31', '12', '7'].slice(-fields.length);
  const translated = fields.map((field, i) => {
    const stepped = field.replace(/^0\//, '*/').replace(/^(\d+)\//, `$1-${lastValues[i]}/`);
    if (i < fields.length - 1) return stepped;
    return stepped
      .replace(/(\d)L$/i, '$1#L')
      .replaceAll(weekdayNumbers, (number) => weekdayNames[Number(number) - 1] ?? number);
  });
  const hasPlainSecond = fields.length === 6 && fields[0] === '0';
  return translated
    .slice(hasPlainSecond ? 1 : 0)
    .join(' ')
    .replaceAll('?', '*');
}

function findWrongCount({ length }: readonly string[]): Mistake | null {
  if (length === 5 || length === 6) return null;
  const count = length === 1 ? '1 field' : `${length} fields`;
  return { reason: `it has ${count} instead of five, or six with the second first` };
}

function findAmbiguousDays(fields: readonly string[]): Mistake | null {
  const [day = '', month = '', weekday = ''] = fields.slice(-3);
  if ([...fields.slice(0, -3), month].some((field) => field.includes('?')))
    return { reason: 'only the day or the weekday can be "?"' };
  const numbers = weekday.match(weekdayNumbers)?.map(Number) ?? [];
  // Quartz and AWS have no weekday 0.
  if (day === '?' && numbers.length > 0 && numbers.every((number) => number >= 1 && number <= 7))
    return {
      reason: `with "?", the weekday ${quote(weekday)} may count from Sunday as 1, as in Quartz and AWS, or from Monday, as in cron and Spring`,
      remedy: 'write the weekday as a name, such as "MON"',
    };
  if (/#\d,[1-5](,|$)/.test(weekday))
    return {
      reason: `in ${quote(weekday)}, the number after the comma may be a week or a weekday`,
      remedy: 'name the weekday in each item, such as "MON#1,MON#3"',
    };
  if (fields.length === 6 && !isStarred(day) && !isStarred(weekday) && !weekday.startsWith('+'))
    return {
      reason: 'it has a day and a weekday, of which Spring requires both and cron only one',
      remedy: `write the weekday as ${quote(`+${weekday}`)} to require both, or omit the second to run on either`,
    };
  return null;
}
