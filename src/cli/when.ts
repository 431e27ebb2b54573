import { parseMoment } from './backup/moments.ts';
import { parseSpan } from './durations.ts';

/**
 * Parses a time ago, such as `1h` or `2d`, or a timestamp, such as `2026-12-01 10:00`. Returns Unix
 * time in ms, or `null` if invalid.
 */
export function parseWhen(text: string): number | null {
  const span = parseSpan(text);
  return span === null ? (parseMoment(text)?.ms ?? null) : Date.now() - span;
}

export const whenWanted = 'a time ago such as 1h or 2d, or a timestamp such as "2026-12-01 10:00"';
