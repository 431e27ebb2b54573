import { parseTimestamp } from './backup/timestamp.ts';
import { parseSpan } from './durations.ts';

/**
 * Parses a time ago, such as `1h` or `2d`, or a timestamp, such as `2026-12-01 10:00`. Returns Unix
 * time in ms, or `null` if invalid.
 */
export function parseWhen(text: string): number | null {
  const span = parseSpan(text);
  return span === null ? (parseTimestamp(text)?.ms ?? null) : Date.now() - span;
}

export const expectedTimeFormats =
  'a time ago such as 1h or 2d, or a timestamp such as "2026-12-01 10:00"';
