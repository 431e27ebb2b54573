// The `--backup-keep` that each member publishes, so that none prunes what another is set to retain.
import { parseLongDuration } from '../../base/index.ts';
import type { Alarm } from './alarms.ts';

type BackupKeep = { readonly everyMs: number; readonly dailyMs: number };

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
] as const;

function formatPeriod(ms: number): string {
  const [unit, unitMs] = units.find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}

/** Returns the form of the option, such as `7d,30d`. */
export const formatBackupKeep = ({ dailyMs, everyMs }: BackupKeep): string =>
  `${formatPeriod(everyMs)},${formatPeriod(dailyMs)}`;

/** Returns `null` for an invalid text, since a client can write the file. */
export function parseBackupKeep(text: string): BackupKeep | null {
  const [everyMs, dailyMs] = text.split(',', 2).map(parseLongDuration);
  return everyMs && dailyMs ? { everyMs, dailyMs } : null;
}

/** Returns an alarm if the members' published texts, by address, differ. */
export function checkBackupKeep(textByAddress: ReadonlyMap<string, string>): Alarm | null {
  const members = [...textByAddress].flatMap(([address, text]) => {
    const keep = parseBackupKeep(text);
    return keep === null ? [] : [{ address, text: formatBackupKeep(keep) }];
  });
  if (new Set(members.map(({ text }) => text)).size < 2) return null;
  const values = members.map(({ address, text }) => `${address} has ${text}`).sort();
  return {
    name: 'backup-keep-differs',
    cause: `the members differ in --backup-keep, so the longest periods apply: ${values.join(', ')}`,
    next: 'give all members the same --backup-keep, and restart the changed ones one at a time; the states beyond the longest remaining periods are then deleted',
  };
}
