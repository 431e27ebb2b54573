import { parseLongDuration } from '../../../base/index.ts';

/** Parses a time ago in units of fixed length, such as `1h30m` or `2 days ago`, into ms. */
export const parseSpan = (text: string): number | null =>
  parseLongDuration(
    text
      .replace(/\s+ago$/i, '')
      .replace(/^an?\s/i, '1')
      .replace(
        /(?<=[0-9])\s*(second|sec|minute|min|hour|hr|day|week|wk)s?\b\s*/gi,
        (_, unit: string) => unit.charAt(0).toLowerCase(),
      ),
  );

/** Also accepts `now`, `-5m`, `3 h ago` and `1 hour and 5 min`. Expects the result of `normalise`. */
export function parseLooseSpan(text: string): number | null {
  if (text === 'now' || text === 'just now') return 0;
  if (!/[a-z]/.test(text.replace(/ ago$/, ''))) return null;
  return parseSpan(
    text
      .replace(/^-(?!.* ago$)/, '')
      .replace(
        /(?<=[0-9]) ?(second|sec|minute|min|hour|hr|day|week|wk)s?(?![a-z])/g,
        (_, unit: string) => unit.charAt(0),
      )
      .replace(/(?<=[0-9]) (?=[a-z])|(?<=[a-z]) (?:and )?(?=[0-9])/g, ''),
  );
}
