import { limits } from './limits.ts';

/** What every JavaScript runtime has and the pure compile does not name. */
declare const TextDecoder: new (
  label: string,
  options?: { readonly fatal: boolean },
) => { decode(bytes: Uint8Array): string };

/**
 * Characters that show as a blank or not at all, for a regular expression's brackets: editors, spreadsheets and web
 * pages leave them in what is copied. `\s` has the no-break space and the byte order mark.
 */
export const blanks = '\\s\\u0085\\u180e\\u200b-\\u200f\\u202a-\\u202e\\u2060-\\u2064';

const blank = new RegExp(`[${blanks}]`);

/** `text` without blanks around it. A pattern that ends in `+$` would take quadratic time. */
export function trimmed(text: string): string {
  let [start, end] = [0, text.length];
  while (start < end && blank.test(text.charAt(start))) start++;
  while (start < end && blank.test(text.charAt(end - 1))) end--;
  return text.slice(start, end);
}

/** Text from a client as it may stand in a message. */
export const shown = (text: string): string =>
  text.length <= 80 ? text : `${text.slice(0, 80)}...`;

/** Kept, since one costs as much as a short text. */
const utf8Decoder = new TextDecoder('utf-8', { fatal: true });

/** What a text file holds: UTF-8, or UTF-16 if a byte order mark says so. `null`: neither. */
export function decodeText(bytes: Uint8Array): string | null {
  const [first, second] = bytes;
  const label =
    first === 0xff && second === 0xfe
      ? 'utf-16le'
      : first === 0xfe && second === 0xff
        ? 'utf-16be'
        : null;
  const decoder = label === null ? utf8Decoder : new TextDecoder(label, { fatal: true });
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/** Why `secret` may not be the one that its owner meant, for people; `null`: it looks well. */
export function oddityOf(secret: string): string | null {
  if (secret !== trimmed(secret)) return 'it begins or ends with a blank or a line end';
  if (/^(["']).+\1$/.test(secret)) return 'it stands in quotes, and they belong to it';
  return secret.includes('\ufffd') ? 'it is not in UTF-8' : null;
}

/**
 * What a program calls itself, as it may be shown: cut short, and without characters that a terminal obeys. Copied, since a
 * part of a text keeps the whole of it in memory.
 */
export const programName = (text: string): string =>
  Array.from(text.slice(0, limits.programNameMax), (one) =>
    /[\p{C}\p{Zl}\p{Zp}]/u.test(one) ? '?' : one,
  ).join('');

/** Control characters, line and paragraph separators, and the characters that reorder text. */
const controls = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/**
 * Replaces the characters that a terminal would interpret with `\uXXXX`, except those in `kept`. The result of
 * `JSON.stringify` stays valid JSON with the same value.
 */
export const escapeControls = (text: string, kept = ''): string =>
  text.replace(controls, (one) =>
    kept.includes(one) ? one : `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
