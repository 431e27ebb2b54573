import { limits } from './limits.ts';

/** Every JavaScript runtime has this, but the pure build has no type declaration for it. */
declare const TextDecoder: new (
  label: string,
  options?: { readonly fatal: boolean; readonly ignoreBOM?: boolean },
) => { decode(bytes: Uint8Array): string };

/**
 * Whitespace and invisible characters, for use in a character class. Text copied from editors,
 * spreadsheets and web pages often contains them. `\s` covers the no-break space and the byte order
 * mark.
 */
export const blanks = '\\s\\u0085\\u180e\\u200b-\\u200f\\u202a-\\u202e\\u2060-\\u2064';

const blank = new RegExp(`[${blanks}]`);

/**
 * Trims whitespace and invisible characters. A regular expression ending in `+$` would take
 * quadratic time.
 */
export function trimBlanks(text: string): string {
  let [start, end] = [0, text.length];
  while (start < end && blank.test(text.charAt(start))) start++;
  while (start < end && blank.test(text.charAt(end - 1))) end--;
  return text.slice(start, end);
}

/** Truncates client-supplied text for use in a message. */
export const truncateForMessage = (text: string): string =>
  text.length <= 80 ? text : `${text.slice(0, 80)}...`;

/** Reused, because creating a decoder costs as much as decoding a short string. */
const utf8Decoder = new TextDecoder('utf-8', { fatal: true });
const exactDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes UTF-8 losslessly, with any byte order mark. Returns `null` if it is invalid. */
export function decodeExactUtf8(bytes: Uint8Array): string | null {
  try {
    return exactDecoder.decode(bytes);
  } catch {
    return null;
  }
}

/**
 * Decodes a text file as UTF-8, or as UTF-16 if it has that byte order mark. Returns `null` if it
 * is invalid.
 */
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

/** Describes a likely copy-and-paste mistake in `secret`, or returns `null` if there is none. */
export function diagnoseSecret(secret: string): string | null {
  if (secret !== trimBlanks(secret)) return 'it starts or ends with whitespace or a line break';
  if (/^(["']).+\1$/.test(secret)) return 'it is enclosed in quotes, which count as part of it';
  return secret.includes('\ufffd') ? 'it is not valid UTF-8' : null;
}

/**
 * Sanitises a client's program name for display: truncates it and replaces terminal control
 * characters. The result is a copy, because a substring would retain the whole original in memory.
 */
export const sanitiseProgramName = (text: string): string =>
  Array.from(text.slice(0, limits.programNameMax), (char) =>
    /[\p{C}\p{Zl}\p{Zp}]/u.test(char) ? '?' : char,
  ).join('');

/** Control characters, line and paragraph separators, and the characters that reorder text. */
const controls = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/**
 * Replaces the characters that a terminal would interpret with `\uXXXX`, except those in `kept`. The result of
 * `JSON.stringify` stays valid JSON with the same value.
 */
export const escapeControls = (text: string, kept = ''): string =>
  text.replace(controls, (char) =>
    kept.includes(char) ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** Counts the insertions, deletions, replacements and swaps of adjacent characters that turn `a` into `b`. */
export function editDistance(a: string, b: string): number {
  const row = (length: number, first: number) => [first, ...new Array<number>(length).fill(0)];
  let before = row(b.length, 0);
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const now = row(b.length, i);
    for (let j = 1; j <= b.length; j++) {
      const other = a[i - 1] === b[j - 1] ? 0 : 1;
      const isSwapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      now[j] = Math.min(
        (last[j] ?? 0) + 1,
        (now[j - 1] ?? 0) + 1,
        (last[j - 1] ?? 0) + other,
        isSwapped ? (before[j - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY,
      );
    }
    [before, last] = [last, now];
  }
  return last[b.length] ?? 0;
}

/**
 * Returns the name that `text` is probably a typo of, allowing one edit per three letters, or
 * `null` if none is close.
 */
export function suggestName(text: string, names: readonly string[]): string | null {
  // Longer text is not a typo, and would be slow to compare.
  if (text.length > 32) return null;
  let best: string | null = null;
  let bestDistance = Math.floor(text.length / 3) + 1;
  for (const name of names) {
    const count = editDistance(text.toLowerCase(), name);
    if (count < bestDistance) [best, bestDistance] = [name, count];
  }
  return best;
}

/** Quotes a word so that a POSIX shell reads it literally. */
export const quoteForShell = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

/** Joins words into a shell command line, quoting only the words that need it. */
export const formatShellCommand = (words: readonly string[]): string =>
  words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : quoteForShell(word))).join(' ');

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const;

/** Formats a size with three digits and a unit; an unknown size is `-`. */
export function formatByteSize(bytes: number | null): string {
  if (bytes === null) return '-';
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  const digits = unit === 0 || value >= 100 ? 0 : 1;
  return `${value.toFixed(digits)} ${units[unit] ?? ''}`;
}

/** Parses a size such as `512M`, or returns `null`. Units are powers of 1024, with or without "i" and "B". */
export function parseByteSize(text: string): number | null {
  const [, number, unit = ''] = /^([0-9]+(?:\.[0-9]+)?) ?(?:([KMGT])i?)?B?$/i.exec(text) ?? [];
  if (number === undefined) return null;
  return Math.round(Number(number) * 1024 ** ' KMGT'.indexOf(unit.toUpperCase() || ' '));
}

/** Formats a count with a noun whose plural ends in `s`, as in `1 file` and `2 files`. */
export const formatCount = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`;
