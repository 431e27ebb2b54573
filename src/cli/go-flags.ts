// The result of parsing a command line, and the booleans of Go's `flag` package.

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

/** Returns the last value given for `name`, or `null`. */
export const lastGiven = (flags: GivenFlags, name: string): string | null =>
  flags.given.findLast(([key]) => key === name)?.[1] ?? null;

/** Returns all values given for `name`, in order. */
export const allGiven = (flags: GivenFlags, name: string): string[] =>
  flags.given.flatMap(([key, value]) => (key === name ? [value] : []));

/** Returns true if the switch `name` is on. */
export const isFlagOn = (flags: GivenFlags, name: string): boolean =>
  lastGiven(flags, name) === 'true';
