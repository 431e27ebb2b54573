import {
  limits,
  parseDuration,
  parseLongDuration,
  timerMsMax,
  truncateForMessage,
} from '../../../base/index.ts';
import { CliError } from '../output/cli-error.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** Formats a duration, for example as `24 h`, `5 s`, `1.5 s` or `250 ms`. */
export function durationText(ms: number): string {
  if (ms > dayMs && ms % dayMs === 0) return `${ms / dayMs} d`;
  if (ms !== 0 && ms % hourMs === 0) return `${ms / hourMs} h`;
  return Math.abs(ms) >= 1000 ? `${ms / 1000} s` : `${ms} ms`;
}

/** Returns a signal that aborts after `ms`, capped at the timer limit of about 24 days. */
export const signalAfter = (ms: number): AbortSignal =>
  AbortSignal.timeout(Math.min(Math.ceil(ms), timerMsMax));

/** Parses any form of duration: with units from `ns` to `w`, or a number of seconds. Returns `null` if it is invalid. */
export function parseAnyDuration(text: string): number | null {
  const isNumber = /^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)(e[+-]?[0-9]+)?$/i.test(text);
  const ms = isNumber ? Number(text) * 1000 : (parseDuration(text) ?? parseLongDuration(text));
  return Number.isFinite(ms) ? ms : null;
}

export type DurationRule = {
  readonly minMs?: number;
  readonly maxMs?: number;
  /** Creates the error, for a command with its own prefix or exit status. */
  readonly toError?: (problem: string) => Error;
};

/** The `minMs` of a duration that must be more than 0. */
export const positiveMs = Number.MIN_VALUE;

/** Parses the value of the option or argument `name`, in ms. @throws CliError, or that of `toError`. */
export function parseDurationOption(text: string, name: string, rule: DurationRule = {}): number {
  const { minMs = -Infinity, maxMs = Infinity, toError = toDoozerError } = rule;
  const ms = parseAnyDuration(text);
  if (ms !== null && ms >= minMs && ms <= maxMs) return ms;
  const problem = `invalid value "${truncateForMessage(text)}" for ${name}: expected ${describeRange(minMs, maxMs)}, such as 30s`;
  throw toError(problem);
}

const toDoozerError = (problem: string): Error => new CliError(`doozer: ${problem}`);

function describeRange(minMs: number, maxMs: number): string {
  if (maxMs < Infinity) return `a duration from ${durationText(minMs)} to ${durationText(maxMs)}`;
  if (minMs < 0) return 'a duration';
  return minMs === 0 ? 'a duration of 0 or more' : 'a positive duration';
}

/** Like `parseDurationOption`, but returns `null` for an option that was not given. */
export const parseOptionalDuration = (
  text: string | undefined,
  name: string,
  rule: DurationRule,
): number | null => (text === undefined ? null : parseDurationOption(text, name, rule));

/** Parses a file's time to live. A large bare number may mean milliseconds, so it needs a unit. @throws CliError, or that of `toError`. */
export function parseTtl(text: string, name: string, toError = toDoozerError): number {
  const { ttlMsMax: maxMs, ttlMsMin: minMs } = limits;
  const ms = Math.ceil(parseDurationOption(text, name, { minMs, maxMs, toError }));
  if (ms <= dayMs || Number.isNaN(Number(text))) return ms;
  throw toError(
    `invalid value "${text}" for ${name}: more than ${durationText(dayMs)} needs a unit, such as ${text}s or 7d`,
  );
}

/** Parses the length of a lease. @throws CliError */
export function parseLeaseLength(text: string, name: string): number {
  const { leaseLengthMsMax: maxMs, leaseLengthMsMin: minMs } = limits;
  return Math.ceil(parseDurationOption(text, name, { minMs, maxMs }));
}
