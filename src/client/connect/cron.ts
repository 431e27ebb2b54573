import { Cron } from 'croner';
import { errorMessage, truncateForMessage } from '../../base/index.ts';

/** The last zone that was checked, because that takes as long as parsing. */
let validZone = 'UTC';
/** A new schedule first asks for the time after its call, which began a moment ago. */
const startSlackMs = 60_000;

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
    if (timeZone !== validZone) new Intl.DateTimeFormat('en', { timeZone });
    validZone = timeZone;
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
  // A schedule asks for the same time several times, and each search converts many dates.
  let [fromMs, nextMs]: [number, number | null] = [0, 0];
  const findNext = (afterMs: number): number | null => {
    if (afterMs < fromMs || afterMs >= (nextMs ?? 0))
      [fromMs, nextMs] = [afterMs, cron.nextRun(new Date(afterMs))?.getTime() ?? null];
    return nextMs;
  };
  if (findNext(Date.now() - startSlackMs) === null) throw reject('no date matches it');
  return findNext;
}
