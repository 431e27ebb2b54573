import { Option } from 'commander';

/**
 * A flag of `doozer` or `doozerd`. Parsing, help, man pages and completion all use this definition.
 */
export type Flag = {
  /** The name without dashes. */
  readonly name: string;
  /**
   * Other names. The help shows the first one-letter name and the first long one.
   */
  readonly aliases?: readonly string[];
  /** Names that are rejected with an error that gives `name`. */
  readonly removedNames?: readonly string[];
  /** The placeholder for the value, which also selects its completion, or `null` for a switch. */
  readonly valuePlaceholder: string | null;
  /** The description, in lower case and without a final full stop. */
  readonly description: string;
  /** Converts the value before the command does anything. @throws CliError */
  readonly parse?: (text: string, spelling: string) => unknown;
  /** True if the command gets every value, and not only the last. */
  readonly isRepeatable?: true;
  /** The default value to show, unless the description mentions it. */
  readonly shownDefault?: string | undefined;
};

export const flagNames = ({ aliases = [], name }: Flag): string[] => [name, ...aliases];

/** Adds one dash to a one-letter name, and two to a longer one. */
export const spellFlag = (name: string): string => `${name.length === 1 ? '-' : '--'}${name}`;

/** Returns the spellings that the help shows, such as `-a` and `--address`. */
export function shownSpellings(flag: Flag): string[] {
  const names = flagNames(flag);
  return [names.find(({ length }) => length === 1), names.find(({ length }) => length > 1)]
    .filter((name) => name !== undefined)
    .map(spellFlag);
}

/** Converts a flag to a commander option. */
export function toCommanderOption(flag: Flag): Option {
  const { shownDefault, description, valuePlaceholder } = flag;
  const words = valuePlaceholder === null ? '' : ` <${valuePlaceholder}>`;
  const option = new Option(`${shownSpellings(flag).join(', ')}${words}`, description);
  return shownDefault === undefined ? option : option.default(shownDefault, shownDefault);
}

// The result of parsing a command line, and the booleans of Go's `flag` package.

export type ParsedFlags = {
  readonly kind: 'parsed';
  /** The flags in order, including repeats. The value of a switch is `true` or `false`. */
  readonly given: readonly (readonly [name: string, value: string])[];
  /** The arguments after the flags. */
  readonly positionals: readonly string[];
};
export type BadFlag = {
  readonly kind: 'bad';
  readonly reason: string;
  /** The flags that precede the invalid one. */
  readonly given: ParsedFlags['given'];
  /** The name of the last flag if its value is missing, or `null` for any other error. */
  readonly flagMissingValue: string | null;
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

type FlagValue<F> = F extends { readonly valuePlaceholder: null }
  ? boolean
  : F extends { readonly isRepeatable: true }
    ? readonly string[]
    : (F extends { readonly parse: (...args: never) => infer Value } ? Value : string) | null;

/** The value of each flag of `Table` by its name, or `null` if it was not given. */
export type FlagValues<Table extends readonly Flag[]> = GivenFlags & {
  readonly [F in Table[number] as F['name']]: FlagValue<F>;
};

/** Parses the flags of `table`, in its order. @throws CliError */
export function readFlags<const Table extends readonly Flag[]>(
  table: Table,
  flags: GivenFlags,
): FlagValues<Table> {
  const read = (flag: Flag): unknown => {
    if (flag.valuePlaceholder === null) return isFlagOn(flags, flag.name);
    if (flag.isRepeatable) return allGiven(flags, flag.name);
    const text = lastGiven(flags, flag.name);
    return text !== null && flag.parse ? flag.parse(text, shownSpellings(flag).at(-1) ?? '') : text;
  };
  const values = Object.fromEntries(table.map((flag) => [flag.name, read(flag)]));
  return { ...values, given: flags.given } as FlagValues<Table>;
}
