import { limits, parseDuration } from '../../base/index.ts';
import { CliError } from '../output/cli-error.ts';

const hourMs = 3_600_000;
/** Formats a duration, for example as `24 h`, `5 s`, `1.5 s` or `250 ms`. */
export function durationText(ms: number): string {
  if (ms !== 0 && ms % hourMs === 0) return `${ms / hourMs} h`;
  return Math.abs(ms) >= 1000 ? `${ms / 1000} s` : `${ms} ms`;
}

/** Returns a signal that aborts after `ms`, capped at the timer limit of about 24 days. */
export const signalAfter = (ms: number): AbortSignal =>
  AbortSignal.timeout(Math.min(Math.ceil(ms), 2 ** 31 - 1));

const dayMs = 86_400_000;

/**
 * Parses a duration like `parseDuration`, but also with leading weeks and days: `7d`, `1d12h`.
 * Returns `null` if it is invalid or negative.
 */
export function parseLongDuration(text: string): number | null {
  const [, weeks = '0', days = '0', rest = ''] =
    /^(?:([0-9]+(?:\.[0-9]+)?)w)?(?:([0-9]+(?:\.[0-9]+)?)d)?(.*)$/s.exec(text) ?? [];
  const ms = rest === '' && text !== '' ? 0 : parseDuration(rest);
  if (ms === null || rest.startsWith('-')) return null;
  const spanMs = (Number(weeks) * 7 + Number(days)) * dayMs + ms;
  return Number.isFinite(spanMs) ? spanMs : null;
}

/** Parses the length of a lease. A bare number is seconds, as in etcdctl. @throws CliError */
export function parseLeaseLength(text: string, name: string): number {
  const ms = parseLongDuration(/^[0-9]+$/.test(text) ? `${text}s` : text);
  const { leaseLengthMsMax: max, leaseLengthMsMin: min } = limits;
  if (ms !== null && ms >= min && ms <= max) return Math.ceil(ms);
  throw new CliError(
    `Error: invalid ${name} "${text}": expected a duration from ${durationText(min)} to ${durationText(max)}, such as 30s`,
  );
}
