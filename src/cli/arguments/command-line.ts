// Splits a `doozer` command line into the command, its options and its arguments.

import type { Subcommand } from '../subcommand.ts';
import type { ParsedFlags } from './flags.ts';
import { type Flag, flagNames } from './flags.ts';
import { type BadGnuFlag, type FlagPlacement, parseGnuFlags } from './parse.ts';
import { globalFlags, revisionFlag, timeoutFlag } from './shared-flags.ts';

/** The commands of the original doozer, all of which accept `originalFlags`. */
const originalCommands = 'add del find get help nop rev self set stat touch wait watch'.split(' ');

const originalFlags: readonly Flag[] = [revisionFlag, timeoutFlag].map((flag) => ({
  ...flag,
  aliases: [],
}));

/** Returns the flags that have an effect on a command. */
export const usedFlags = (verb: Subcommand): readonly Flag[] => [
  ...(verb.flags ?? []),
  ...globalFlags,
];

/** Returns the flags that a command accepts without using them, as in the original doozer. */
export function ignoredFlags(verb: Subcommand): readonly Flag[] {
  if (!originalCommands.includes(verb.name)) return [];
  const used = usedFlags(verb).flatMap(flagNames);
  return originalFlags.filter(({ name }) => !used.includes(name));
}

function flagPlacement({
  argumentNames: args,
  takesAction,
  takesProgram,
  hasRawArguments,
}: Subcommand): FlagPlacement {
  if (hasRawArguments === true) return 'leading';
  if (takesProgram === true) return args[0]?.startsWith('[') ? 'optional-name' : 'program';
  return takesAction === true ? 'actions' : 'anywhere';
}

export type CommandLine = {
  /** The command's name as it was given, if there is one. */
  readonly name: string | undefined;
  readonly subcommand: Subcommand | undefined;
  /** The options before the command. `positionals` starts with the command's name. */
  readonly leadingFlags: ParsedFlags | BadGnuFlag;
  /** All options, and the command's arguments. */
  readonly flags: ParsedFlags | BadGnuFlag;
};

/** Parses the options before the command as far as that needs no command's definition. */
export const parseCommonFlags = (words: readonly string[]): ParsedFlags | BadGnuFlag =>
  parseGnuFlags(words, [...globalFlags, ...originalFlags], 'leading');

/** Parses the arguments of `doozer`. A command's options may also precede its name. */
export function parseCommandLine(
  words: readonly string[],
  verbs: readonly Subcommand[],
): CommandLine {
  // The command is not known yet, so any command's option is skipped on the way to its name.
  // An option that is a switch in only some commands, such as -r, takes a value here.
  const ofVerbs = verbs.flatMap(({ flags = [] }) => flags);
  const withValue = ofVerbs.filter(({ valuePlaceholder }) => valuePlaceholder !== null);
  const everyFlag = [...globalFlags, ...originalFlags, ...withValue, ...ofVerbs];
  const leadingFlags = parseGnuFlags(words, everyFlag, 'leading');
  const [name, ...later] = leadingFlags.kind === 'parsed' ? leadingFlags.positionals : [];
  const subcommand = verbs.find((known) => known.name === name);
  if (subcommand === undefined) {
    // The error for an unknown command obeys a --json that follows it.
    const { given } = parseGnuFlags(later, everyFlag, 'anywhere');
    return {
      name,
      subcommand,
      leadingFlags,
      flags: { ...leadingFlags, given: [...leadingFlags.given, ...given] },
    };
  }
  const table = [...usedFlags(subcommand), ...ignoredFlags(subcommand)];
  const before = parseGnuFlags(words.slice(0, -later.length - 1), table, 'leading');
  if (before.kind === 'bad') return { name, subcommand, leadingFlags, flags: before };
  const after = parseGnuFlags([...before.positionals, ...later], table, flagPlacement(subcommand));
  return {
    name,
    subcommand,
    leadingFlags,
    flags: { ...after, given: [...before.given, ...after.given] },
  };
}
