// The `--at` parser and the progress reporter that `doozerd restore` and `doozer backup get` share.
import type { RestoreTarget } from '../../server/backup/index.ts';
import type { CliError } from '../output/cli-error.ts';
import { parseTimestamp } from './timestamp.ts';

/**
 * Parses `--at` as a revision if it has only digits, and otherwise as a time. If the time has no
 * zone, reports the zone that was assumed.
 */
export function parseRestorePoint(
  at: string | null,
  report: (line: string) => void,
  createError: (reason: string) => CliError,
): RestoreTarget {
  if (at === null) return { kind: 'newest' };
  if (/^[0-9]+$/.test(at.trim())) return { kind: 'revision', revision: Number(at) };
  const moment = parseTimestamp(at);
  if (moment === null) {
    throw createError(
      `invalid --at "${at}": expected a revision or a valid time, such as "2026-12-01 10:00"`,
    );
  }
  const { unixMs, assumedZone } = moment;
  if (assumedZone !== null)
    report(`interpreting ${at} as ${at}${assumedZone}, in this machine's time zone`);
  if (unixMs > Date.now()) throw createError(`--at "${at}" is in the future`);
  return { kind: 'time', wallMs: unixMs };
}

const progressIntervalMs = 2000;

/** Returns a throttled progress reporter, since an operator may be waiting during an outage. */
export function throttleProgress(report: (line: string) => void): (step: string) => void {
  let reportedAtMs = Date.now();
  return (step) => {
    if (Date.now() - reportedAtMs < progressIntervalMs) return;
    reportedAtMs = Date.now();
    report(step);
  };
}
