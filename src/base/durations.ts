/** Milliseconds per unit of a Go duration. As in Go, both micro signs are accepted. */
const unitMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  '\u00b5s': 1e-3,
  '\u03bcs': 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** The longest Go duration: 2^63 - 1 nanoseconds, about 292 years. */
const longestMs = 2 ** 63 / 1e6;

/**
 * Parses a Go duration (`300ms`, `1.5h`, `1m30s`, `-2s`, `0`) into milliseconds, or returns `null`.
 *
 * @see https://pkg.go.dev/time#ParseDuration
 */
export function parseDuration(text: string): number | null {
  const sign = text.startsWith('-') ? -1 : 1;
  const rest = text.replace(/^[+-]/, '');
  if (rest === '0') return 0;
  if (rest === '') return null;
  const part = /([0-9]*)(?:\.([0-9]*))?(ns|us|\u00b5s|\u03bcs|ms|s|m|h)/y;
  let ms = 0;
  while (part.lastIndex < rest.length) {
    const match = part.exec(rest);
    if (match === null) return null;
    const [, whole = '', fraction = '', unit = ''] = match;
    if (whole === '' && fraction === '') return null;
    ms += Number(`${whole || '0'}.${fraction || '0'}`) * (unitMs[unit] ?? Number.NaN);
  }
  return ms < longestMs ? sign * ms : null;
}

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

/** A timer with a longer delay would fire at once. */
export const timerMsMax: number = 2 ** 31 - 1;

/**
 * Formats a duration with at most two units, rounded down: `0.2s`, `45s`, `1h33m`. A negative one,
 * which clock skew can cause, is `0s`.
 */
export function formatDuration(ms: number): string {
  if (ms < 10_000) return `${Math.max(0, Math.floor(ms / 100)) / 10}s`;
  const seconds = Math.floor(ms / 1000);
  if (seconds < 60) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes}m${seconds % 60}s`;
  const hours = Math.floor(minutes / 60);
  return hours < 24 ? `${hours}h${minutes % 60}m` : `${Math.floor(hours / 24)}d${hours % 24}h`;
}
