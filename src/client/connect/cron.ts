import { Cron } from 'croner';
import { errorMessage, truncateForMessage } from '../../base/index.ts';

/** Implements `Calendar.parse`. */
export function parseCron(
  expression: string,
  timeZone: string,
): (afterMs: number) => number | null {
  const quote = (text: string): string => JSON.stringify(truncateForMessage(text));
  const reject = (reason: string): TypeError =>
    new TypeError(
      `Invalid cron expression ${quote(expression)}: ${reason}; pass the minute, hour, day, month and weekday, such as "0 3 * * *"`,
    );
  try {
    new Intl.DateTimeFormat('en', { timeZone });
  } catch {
    throw new TypeError(`Unknown time zone ${quote(timeZone)}; pass one such as "Europe/Berlin"`);
  }
  // croner would read it as a single date.
  if (expression.includes(':')) throw reject('it has a colon');
  let cron: Cron;
  try {
    // Like cron, this runs "0 1,2 * * *" once for each time when the clocks go back.
    const rules = { mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' } as const;
    cron = new Cron(expression, { ...rules, timezone: timeZone });
  } catch (error) {
    throw reject(errorMessage(error).replace(/^CronPattern: |\.$/g, ''));
  }
  if (cron.nextRun() === null) throw reject('no date matches it');
  return (afterMs) => cron.nextRun(new Date(afterMs))?.getTime() ?? null;
}
