import { truncateForMessage } from '../../../base/index.ts';
import type { CliError } from '../output/cli-error.ts';
import { formatElapsed } from '../output/table.ts';
import { formatWeekday } from './calendar.ts';
import { type ParsedTime, parseTime } from './parse-time.ts';
import { TimeError } from './time-error.ts';
import { formatInZone, getLocalZoneName, localZone, toFields } from './zones.ts';

export type TimeOption = {
  readonly flag: string;
  /** What the option takes, such as "a valid time". */
  readonly expected: string;
  /** Prints a line on standard error. */
  readonly report: (line: string) => void;
  readonly createError: (reason: string) => CliError;
};

/** Returns the Unix time in ms that `text` means, and reports it. It can be in the future. */
export function parseTimeOption(text: string, option: TimeOption): number {
  const nowMs = Date.now();
  const given = `${option.flag} ${JSON.stringify(truncateForMessage(text.trim()))}`;
  let parsed: ParsedTime;
  try {
    parsed = parseTime(text, nowMs);
  } catch (error) {
    if (!(error instanceof TimeError)) throw error;
    const { isAmbiguous, message } = error;
    throw option.createError(
      isAmbiguous
        ? `${given} is ambiguous: ${message}`
        : `invalid ${given}: ${message && `${message}; `}expected ${option.expected}, such as "2026-12-01 10:00", "yesterday 17:00" or "10 minutes ago"`,
    );
  }
  const unixMs = Math.max(0, Math.floor(parsed.unixMs));
  option.report(`interpreting ${given} as ${describeMoment(unixMs, nowMs)}`);
  if (parsed.warning !== null) option.report(`warning: ${parsed.warning}`);
  return unixMs;
}

function describeMoment(unixMs: number, nowMs: number): string {
  const moment = `${formatWeekday(toFields(unixMs, localZone))} ${formatInZone(unixMs, localZone)}`;
  const distance = `${formatElapsed(Math.abs(nowMs - unixMs))} ${unixMs > nowMs ? 'from now' : 'ago'}`;
  return `${moment} (${getLocalZoneName() ?? 'local time'}), ${distance}`;
}
