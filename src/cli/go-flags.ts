/**
 * Parses flags like Go's `flag` package, which commander cannot do. One dash and two are
 * equivalent, even for long names. A value follows `=` or is the next argument; a switch takes a
 * value only after `=`. Parsing stops at the first non-flag argument, so `set /x -1` needs no
 * quoting, or at `--`, which is dropped.
 *
 * @see https://pkg.go.dev/flag
 */

import { suggestName } from './suggest-name.ts';

/** Long aliases of short flags. */
const longNames: ReadonlyMap<string, string> = new Map([
  ['help', 'h'],
  ['version', 'v'],
]);

/** The known flags, and whether each takes a value. */
export type FlagKinds = Readonly<Record<string, 'value' | 'switch'>>;

export type ParsedFlags = {
  readonly kind: 'parsed';
  /** The flags in order, including repeats. The value of a switch is `true` or `false`. */
  readonly given: readonly (readonly [name: string, value: string])[];
  /** The arguments after the flags. */
  readonly rest: readonly string[];
};
export type BadFlag = {
  readonly kind: 'bad';
  readonly reason: string;
  /** The flags that precede the invalid one. */
  readonly given: ParsedFlags['given'];
  /** The name of the last flag if its value is missing, or `null` for any other error. */
  readonly wants: string | null;
};
type GivenFlags = Pick<ParsedFlags, 'given'>;

const trueWords = ['1', 't', 'T', 'true', 'TRUE', 'True'];
const falseWords = ['0', 'f', 'F', 'false', 'FALSE', 'False'];

/** Parses a boolean like Go's strconv.ParseBool. */
export const parseGoBoolean = (text: string): boolean | null =>
  trueWords.includes(text) ? true : falseWords.includes(text) ? false : null;

export function parseGoFlags(words: readonly string[], kinds: FlagKinds): ParsedFlags | BadFlag {
  const given: (readonly [string, string])[] = [];
  const bad = (reason: string): BadFlag => ({ kind: 'bad', reason, given, wants: null });
  let at = 0;
  while (at < words.length) {
    const word = words[at] ?? '';
    if (word.length < 2 || !word.startsWith('-')) break;
    at++;
    if (word === '--') break;
    const flag = splitFlag(word);
    if (flag === null) return bad(`bad flag syntax: ${word}`);
    // Go also accepts `-help` without a declaration.
    const short = longNames.get(flag.name);
    const name = short !== undefined && Object.hasOwn(kinds, short) ? short : flag.name;
    const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
    if (kind === undefined) {
      const near = suggestName(flag.name, Object.keys(kinds));
      const hint = near === null ? '' : `: did you mean -${near}?`;
      return bad(`flag provided but not defined: -${flag.name}${hint}`);
    }
    if (kind === 'switch') {
      const on = flag.value === null ? true : parseGoBoolean(flag.value);
      if (on === null) {
        return bad(`invalid boolean value "${flag.value}" for -${flag.name}`);
      }
      given.push([name, String(on)]);
      continue;
    }
    const value = flag.value ?? words[at++];
    if (value === undefined) {
      return { ...bad(`flag needs an argument: -${flag.name}`), wants: flag.name };
    }
    given.push([flag.name, value]);
  }
  return { kind: 'parsed', given, rest: words.slice(at) };
}

/**
 * Like `parseGoFlags`, but allows flags between the arguments. No argument may start with a dash.
 */
export function parseInterspersedFlags(
  words: readonly string[],
  kinds: FlagKinds,
): ParsedFlags | BadFlag {
  const given: (readonly [string, string])[] = [];
  const rest: string[] = [];
  for (let left = words; left.length > 0; ) {
    const parsed = parseGoFlags(left, kinds);
    given.push(...parsed.given);
    if (parsed.kind === 'bad') return { ...parsed, given };
    rest.push(...parsed.rest.slice(0, 1));
    left = parsed.rest.slice(1);
  }
  return { kind: 'parsed', given, rest };
}

function splitFlag(word: string): { name: string; value: string | null } | null {
  const body = word.slice(word.startsWith('--') ? 2 : 1);
  if (body === '' || body.startsWith('-') || body.startsWith('=')) return null;
  const equals = body.indexOf('=');
  return equals < 0
    ? { name: body, value: null }
    : { name: body.slice(0, equals), value: body.slice(equals + 1) };
}

/** Returns the last value given for `name`, or `null`. */
export const lastGiven = (flags: GivenFlags, name: string): string | null =>
  flags.given.findLast(([key]) => key === name)?.[1] ?? null;

/** Returns all values given for `name`, in order. */
export const allGiven = (flags: GivenFlags, name: string): string[] =>
  flags.given.flatMap(([key, value]) => (key === name ? [value] : []));

/** Returns true if the switch `name` is on. */
export const isFlagOn = (flags: GivenFlags, name: string): boolean =>
  lastGiven(flags, name) === 'true';
