// Rewrites a command line into the one spelling that commander reads. The original doozer used Go's
// `flag` package, so an option may have one dash, precede its command, or be `-l=VALUE` or
// `-json=false`. Commander would also take a misspelt `-mesage` for `-m esage`, so this step
// rejects unknown options itself.
import { type Command, Option } from 'commander';
import { suggestName } from '../../../base/index.ts';

export const helpOption = new Option('-h, --help', 'print the help');

/** The spellings of a program that commander cannot declare. */
export type Dialect = {
  /** The options that every command accepts. */
  readonly globalOptions: readonly Option[];
  /** The name of the option that each further name stands for. */
  readonly aliases?: ReadonlyMap<string, string> | undefined;
};

/** The long name and value of each option, in order. The value of a switch is `true` or `false`. */
export type GivenOptions = readonly (readonly [name: string, value: string])[];

export type OptionProblem = {
  readonly reason: string;
  /** An unknown option as it was typed, without its value. */
  readonly unknown?: { readonly name: string; readonly spelling: string };
  readonly optionWithoutValue?: Option;
};

export type CommandLine = {
  readonly command: Command;
  readonly given: GivenOptions;
  /** Omits the words after a problem, because they may be the secret value of an unknown option. */
  readonly args: readonly string[];
  readonly problem: OptionProblem | null;
};

export const allGiven = (given: GivenOptions, name: string): string[] =>
  given.flatMap(([key, value]) => (key === name ? [value] : []));

export const lastGiven = (given: GivenOptions, name: string): string | undefined =>
  allGiven(given, name).at(-1);

export const isSwitchOn = (given: GivenOptions, name: string): boolean =>
  lastGiven(given, name) === 'true';

/** Returns the long names, without dashes, of the values that commander has parsed. */
export const listGivenOptions = (values: object): string[] =>
  Object.entries(values)
    .filter(([, value]) => !Array.isArray(value) || value.length > 0)
    .map(([key]) => key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`));

/** Returns the names from the program's to the command's own. */
export const listCommandPath = (command: Command): string[] => [
  ...(command.parent === null ? [] : listCommandPath(command.parent)),
  command.name(),
];

/** Lists the command and all commands below it. */
export const listCommands = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap(listCommands),
];

export const findSubcommand = ({ commands }: Command, word: string): Command | undefined =>
  commands.find((command) => command.name() === word || command.aliases().includes(word));

/** Parses a boolean like Go's strconv.ParseBool. */
export function parseGoBoolean(text: string): boolean | null {
  if (['1', 't', 'T', 'true', 'TRUE', 'True'].includes(text)) return true;
  return ['0', 'f', 'F', 'false', 'FALSE', 'False'].includes(text) ? false : null;
}

/** A lone dash and a negative number are arguments. */
const isOption = (word: string): boolean => /^-(?!\.?[0-9])./s.test(word);

const spell = (name: string): string => `${name.length === 1 ? '-' : '--'}${name}`;

/**
 * Finds the command that `words` name, and reads the other words for it. `end` is the index of the
 * word at which the search stopped.
 */
export function readCommandLine(
  program: Command,
  words: readonly string[],
  dialect: Dialect,
): CommandLine & { readonly end: number } {
  let command = program;
  const leading: string[] = [];
  let end = 0;
  while (end < words.length && command.commands.length > 0) {
    const word = words[end] ?? '';
    const subcommand = findSubcommand(command, word);
    if (subcommand !== undefined) command = subcommand;
    else if (word !== '--') {
      if (!isOption(word)) break;
      const read = readOption(word, words[end + 1], listPossibleOptions(command, dialect), dialect);
      if ('reason' in read || isSwitchOn(read.given, 'version')) break;
      leading.push(...words.slice(end, end + read.length));
      end += read.length - 1;
    }
    end++;
  }
  // An unknown or missing command is the error to report, and not the options that it would take.
  const globalOptions =
    command === program ? listPossibleOptions(program, dialect) : dialect.globalOptions;
  const rest = [...leading, ...words.slice(end)];
  return { ...readOptions(command, rest, { ...dialect, globalOptions }), end };
}

/** Lists the options of all commands below `command`. One that is a switch in only some, such as -r, takes a value. */
function listPossibleOptions(command: Command, { globalOptions }: Dialect): Option[] {
  const all = [...globalOptions, ...listCommands(command).flatMap(({ options }) => options)];
  return all.sort((a, b) => Number(b.required) - Number(a.required));
}

/**
 * Separates the options of `command` from its arguments. An argument named `program` takes all
 * remaining words, including the `--` before it.
 */
export function readOptions(
  command: Command,
  words: readonly string[],
  dialect: Dialect,
): CommandLine {
  const options = [...command.options, ...dialect.globalOptions];
  const { registeredArguments: declared } = command;
  const programAt = declared.findIndex((argument) => argument.name() === 'program');
  const given: GivenOptions[number][] = [];
  const args: string[] = [];
  let problem: OptionProblem | null = null;
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? '';
    if (word === '--' || (!isOption(word) && args.length === programAt)) {
      const isKept = programAt >= 0 && (args.length > 0 || declared[0]?.required === false);
      if (problem === null) args.push(...words.slice(word === '--' && !isKept ? at + 1 : at));
      break;
    }
    if (isOption(word)) {
      const read = readOption(word, words[at + 1], options, dialect);
      if ('reason' in read) problem ??= read;
      else {
        given.push(...read.given);
        at += read.length - 1;
      }
    } else if (problem === null) args.push(word);
  }
  return { command, given, args, problem };
}

/** `length` is 2 if the option's value is the next word. */
function readOption(
  word: string,
  next: string | undefined,
  options: readonly Option[],
  { aliases }: Pick<Dialect, 'aliases'>,
): { readonly given: GivenOptions; readonly length: number } | OptionProblem {
  const [, dashes, name = '', value] = /^(--?)([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  if (dashes === undefined) return { reason: `invalid option "${word}"` };
  const find = (text: string) =>
    options.find(
      (one) => [one.short, one.long].includes(spell(text)) || one.name() === aliases?.get(text),
    );
  const option = find(name);
  if (option === undefined) {
    const letters = dashes === '-' && value === undefined ? Array.from(name, find) : [undefined];
    if (letters.every((one): one is Option => one?.required === false))
      return { given: letters.map((one) => [one.name(), 'true']), length: 1 };
    const names = [...options.map((one) => one.name()), ...(aliases?.keys() ?? [])];
    const near = suggestName(name, names.filter(find));
    const hint = near === null ? '' : `; did you mean ${spell(near)}?`;
    const spelling = `${dashes}${name}`;
    return { reason: `unknown option ${spelling}${hint}`, unknown: { name, spelling } };
  }
  if (option.required) {
    const text = value ?? next;
    if (text === undefined)
      return { reason: `option ${spell(name)} needs a value`, optionWithoutValue: option };
    // An empty variable without quotes leaves the next option in the place of the value.
    if (value === undefined && isOption(text) && namesOption(text, options, { aliases })) {
      const [other] = text.split('=');
      return {
        reason: `option ${spell(name)} needs a value, but ${other} follows it, as when a variable is not set; if that is the value, write ${spell(name)}=VALUE`,
      };
    }
    return { given: [[option.name(), text]], length: value === undefined ? 2 : 1 };
  }
  const isOn = value === undefined || parseGoBoolean(value);
  if (isOn !== null) return { given: [[option.name(), String(isOn)]], length: 1 };
  return { reason: `invalid value "${value}" for ${spell(name)}: expected true or false` };
}

/** Returns true if `word` is `--`, looks like a long option, even a misspelt one, or is one or more of `options`. */
function namesOption(
  word: string,
  options: readonly Option[],
  dialect: Pick<Dialect, 'aliases'>,
): boolean {
  if (word === '--' || /^--[a-z][\w-]*(?:=|$)/i.test(word)) return true;
  const read = readOption(word, '', options, dialect);
  return !('reason' in read) || (read.unknown === undefined && /^--?[^-=]/.test(word));
}

/** Returns the words for commander's `parse`. */
export function toCommanderWords(
  { command, given, args }: CommandLine,
  { globalOptions }: Dialect,
): string[] {
  const options = [...command.options, ...globalOptions];
  const words = given.flatMap(([name, value]) => {
    const option = options.find((one) => one.name() === name);
    if (option?.required) return [`${spell(name)}=${value}`];
    return option && isSwitchOn(given, name) ? [spell(name)] : [];
  });
  return [...listCommandPath(command).slice(1), ...words, '--', ...args];
}
