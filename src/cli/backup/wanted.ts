// Shared by `doozerd restore` and `doozer backup get`.
import type { Wanted } from '../../server/backup/index.ts';
import type { Complaint } from '../complaint.ts';
import { parseMoment } from './moments.ts';

/**
 * Parses `-at` as a revision if it has only digits, and otherwise as a time. If the time has no
 * zone, reports the zone that was assumed.
 */
export function wantedAt(
  at: string | null,
  tell: (line: string) => void,
  wrong: (reason: string) => Complaint,
): Wanted {
  if (at === null) return { kind: 'newest' };
  if (/^[0-9]+$/.test(at.trim())) return { kind: 'revision', revision: Number(at) };
  const moment = parseMoment(at);
  if (moment === null) {
    throw wrong(
      `invalid -at "${at}": expected a revision or a valid time, such as "2026-12-01 10:00"`,
    );
  }
  const { ms, zone } = moment;
  if (zone !== null) tell(`interpreting ${at} as ${at}${zone}, in this machine's time zone`);
  if (ms > Date.now()) throw wrong(`-at "${at}" is in the future`);
  return { kind: 'time', wallMs: ms };
}

const toldEveryMs = 2000;

/** Returns a throttled progress reporter, since an operator may be waiting during an outage. */
export function progressTold(tell: (line: string) => void): (step: string) => void {
  let toldMs = Date.now();
  return (step) => {
    if (Date.now() - toldMs < toldEveryMs) return;
    toldMs = Date.now();
    tell(step);
  };
}
