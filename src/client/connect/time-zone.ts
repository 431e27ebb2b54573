// Places the times of a schedule in a time zone. A wall time is a reading of the zone's clocks, as if they showed UTC.
import { truncateForMessage } from '../../base/index.ts';
import { loadCroner } from './load-croner.ts';

/** Returns the first time after `afterMs`, or `null` if there is none. */
export type NextTime = (afterMs: number) => number | null;

const dayMs = 86_400_000;
/** No zone changes its clocks twice within this time, or by as much. */
const windowMs = 2 * dayMs;
/** The rarest date, 29 February on a given weekday, recurs within 40 years. */
const searchMsMax = 41 * 366 * dayMs;

/**
 * The names of three letters in the IANA database. `Intl` also accepts Java's, in which BST is Bangladesh
 * and AST is Alaska, and the SystemV zones, whose rules are obsolete.
 */
const shortNames = /^(CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)$/i;

/** The last zone that was resolved, because that takes as long as parsing an expression. */
let lastZone = { given: 'UTC', name: 'UTC' };

/** Returns the zone's name as `Intl` spells it. @throws TypeError unless it is an IANA name or an offset. */
export function resolveTimeZone(given: string): string {
  if (given === lastZone.given) return lastZone.name;
  const reject = (reason: string): TypeError =>
    new TypeError(
      `Unknown time zone ${JSON.stringify(truncateForMessage(given))}: ${reason}; pass a name such as "Europe/London" or "America/New_York"`,
    );
  if (/^[a-z]{3}$/i.test(given) && !shortNames.test(given))
    throw reject('an abbreviation can stand for several zones');
  const unknown = 'no place has that name in the IANA database';
  if (/^SystemV\//i.test(given)) throw reject(unknown);
  try {
    const { timeZone: name } = new Intl.DateTimeFormat('en', { timeZone: given }).resolvedOptions();
    lastZone = { given, name };
    return name;
  } catch {
    throw reject(unknown);
  }
}

/**
 * Turns a series of wall times into Unix times, by the rule of cron(8). A fixed time that the clocks skip is
 * due when they change, and one that they repeat is due only the first time. Other times follow the clocks.
 *
 * croner's own rule drops a fixed time if the skipped hour ends at midnight, or if the hour has a step.
 */
export function placeInZone(nextWall: NextTime, zone: string, isFixedTime: boolean): NextTime {
  return (afterMs) => {
    let fromMs = Math.floor(afterMs / 1000) * 1000;
    let offsetMs = getOffsetMs(zone, fromMs);
    while (fromMs < afterMs + searchMsMax) {
      const wallMs = nextWall(fromMs + offsetMs);
      if (wallMs === null) return null;
      const dueMs = wallMs - offsetMs;
      const changeMs = findChange(zone, offsetMs, fromMs, Math.min(dueMs, fromMs + windowMs));
      if (changeMs !== null) {
        offsetMs = getOffsetMs(zone, changeMs);
        if (isFixedTime && wallMs < changeMs + offsetMs) return changeMs;
        fromMs = changeMs - 1000;
      } else if (dueMs > fromMs + windowMs) {
        fromMs = Math.max(fromMs + windowMs, dueMs - windowMs);
        offsetMs = getOffsetMs(zone, fromMs);
      } else if (isFixedTime && isRepeated(zone, offsetMs, dueMs)) fromMs = dueMs;
      else return dueMs;
    }
    return null;
  };
}

/** Returns how far the zone's clocks are ahead of UTC at `ms`, which is a whole second. */
function getOffsetMs(zone: string, ms: number): number {
  if (zone === 'UTC') return 0;
  const { CronDate } = loadCroner();
  const { day, hour, minute, month, second, year } = new CronDate(new Date(ms), zone);
  return Date.UTC(year, month, day, hour, minute, second) - ms;
}

/** Returns the first second after `afterMs`, and up to `throughMs`, that has another offset. */
function findChange(
  zone: string,
  offsetMs: number,
  afterMs: number,
  throughMs: number,
): number | null {
  if (getOffsetMs(zone, throughMs) === offsetMs) return null;
  let beforeMs = afterMs;
  let changeMs = throughMs;
  while (changeMs - beforeMs > 1000) {
    const middleMs = Math.floor((beforeMs + changeMs) / 2000) * 1000;
    if (getOffsetMs(zone, middleMs) === offsetMs) beforeMs = middleMs;
    else changeMs = middleMs;
  }
  return changeMs;
}

/** Returns true if the clocks have gone back, and showed the wall time of `ms` before. */
function isRepeated(zone: string, offsetMs: number, ms: number): boolean {
  const shiftMs = getOffsetMs(zone, ms - windowMs) - offsetMs;
  return shiftMs > 0 && getOffsetMs(zone, ms - shiftMs) !== offsetMs;
}
