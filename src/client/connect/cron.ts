// Reads cron expressions as crontab(5) does. croner finds the wall times, and `placeInZone` their Unix times.
import { errorMessage, isRecord, truncateForMessage } from '../../base/index.ts';
import { findMistake, isStarred, type Mistake, splitFields } from './cron-dialects.ts';
import { loadCroner } from './load-croner.ts';
import { type NextTime, placeInZone, resolveTimeZone } from './time-zone.ts';

/** What each of croner's fields is called here, and what it may contain. */
const fieldRules: Readonly<Record<string, readonly [name: string, values: string]>> = {
  second: ['second', '0 to 59'],
  minute: ['minute', '0 to 59'],
  hour: ['hour', '0 to 23'],
  day: ['day', '1 to 31, "L" or "15W"'],
  month: ['month', '1 to 12 or JAN to DEC'],
  dayOfWeek: ['weekday', '0 to 7, SUN to SAT or "MON#1"'],
};

const quote = (text: string): string => JSON.stringify(truncateForMessage(text));

/**
 * Returns the error with which `schedule` would reject a cron expression or its time zone, or `null` if both are
 * valid. It is synchronous and needs no connection, so a schema can use it to reject a tenant's schedule.
 *
 * @example
 * const tenant = z.object({ cron: z.string(), zone: z.string() }).superRefine(({ cron, zone }, context) => {
 *   const error = findScheduleError(cron, zone);
 *   if (error) context.addIssue(error.message);
 * });
 */
export function findScheduleError(expression: string, timeZone = 'UTC'): TypeError | null {
  for (const [name, value] of Object.entries({ 'cron expression': expression, timeZone }))
    if (typeof value !== 'string')
      return new TypeError(`The ${name} must be a string, not ${typeof value}`);
  try {
    parseCron(expression, timeZone);
    return null;
  } catch (error) {
    if (error instanceof TypeError) return error;
    throw error;
  }
}

/** Implements `Calendar.parse`. */
export function parseCron(expression: string, timeZone: string): NextTime {
  const zone = resolveTimeZone(timeZone);
  const mistake = findMistake(expression);
  if (mistake !== null) throw createError(expression, mistake);
  const fields = splitFields(expression);
  const [minute = '', hour = '', day = '', , weekday = ''] = fields.slice(-5);
  const isFixedTime = !/[*]|^@hourly$/i.test(minute + hour);
  const nextWall = parseWallTimes(expression, isStarred(day) || isStarred(weekday));
  const search = placeInZone(nextWall, zone, isFixedTime);
  if (search(Date.now()) === null) throw createError(expression, { reason: 'no date matches it' });
  // A schedule asks for the same time several times, and each search converts many dates.
  let fromMs = 0;
  let nextMs: number | null = 0;
  return (afterMs) => {
    if (afterMs < fromMs || afterMs >= (nextMs ?? 0)) {
      fromMs = afterMs;
      nextMs = search(afterMs);
    }
    return nextMs;
  };
}

function parseWallTimes(expression: string, needsBothDays: boolean): NextTime {
  const { Cron } = loadCroner();
  try {
    const cron = new Cron(expression, { domAndDow: needsBothDays, utcOffset: 0 });
    return (afterMs) => cron.nextRun(new Date(afterMs))?.getTime() ?? null;
  } catch (error) {
    throw createError(expression, explain(error));
  }
}

/** Rewords an error of croner, which numbers the fields from a second that the caller may not have written. */
function explain(error: unknown): Mistake {
  const message = errorMessage(error);
  const { field, value } = isRecord(error) ? error : {};
  const rule = fieldRules[String(field)];
  if (rule === undefined) return { reason: truncateForMessage(message) };
  const [name, values] = rule;
  const subject = `the ${name} ${quote(String(value))}`;
  if (message.includes('From value is larger'))
    return {
      reason: `${subject} has a range that ends before it starts`,
      remedy: 'write it as two ranges, such as "22-23,0-2" or "FRI-SAT,SUN-MON"',
    };
  if (message.includes('steps cannot be greater'))
    return {
      reason: `${subject} has a step that exceeds the field`,
      remedy: 'put the step in a larger field, such as "0 */2 * * *" for 120 minutes',
    };
  return {
    reason: `${subject} is not valid`,
    remedy: `use ${values}, in forms such as "*", "1,3", "1-5", "*/2" and "1-5/2"`,
  };
}

function createError(expression: string, { reason, remedy, translation }: Mistake): TypeError {
  const advice =
    translation !== undefined && findScheduleError(translation) === null
      ? `pass ${quote(translation)}`
      : (remedy ?? 'pass the minute, hour, day, month and weekday, such as "0 3 * * *"');
  return new TypeError(`Invalid cron expression ${quote(expression)}: ${reason}; ${advice}`);
}
