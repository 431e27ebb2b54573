// Splits a `doozer` command line into the command, its options and its arguments.

import type { Subcommand } from '../subcommand.ts';
import type { ParsedFlags } from './flags.ts';
import { type Flag, flagNames } from './flags.ts';
import { type BadGnuFlag, type FlagPlacement, parseGnuFlags } from './parse.ts';
import { globalFlags } from './shared-flags.ts';

const split = (text: string): string[] => text.trim().split(/\s+/);

/** The commands of 0.2.0, each of which accepted all of `releasedFlags`. Never add to these lists. */
const releasedCommands = split(`
  access add backup clients completion del demote elect find finish-upgrade gateway get help history
  keys kick lease lock locks log-level members nop promote register rev route run self services set
  stat status touch transfer txn wait watch`);

const releasedFlags: readonly Flag[] = [
  ...split(`
    r t length grace value lease at c backup-key read write n form start skip begin check alive
    watchdog advertise id tag port meta l tls tlscert tlskey trust dns table domain admin weight
    stop-time keep from before-save save load state by since`).map((name) => ({
    name,
    valuePlaceholder: 'value',
    description: '',
  })),
  ...split('status close remove local one stop restart unit recursive yes force').map((name) => ({
    name,
    valuePlaceholder: null,
    description: '',
  })),
];

/** Returns the flags that have an effect on a command. */
export const usedFlags = (verb: Subcommand): readonly Flag[] => [
  ...(verb.flags ?? []),
  ...globalFlags,
];

/** Returns the flags that a command accepts without using them, so that old scripts keep working. */
export function ignoredFlags(verb: Subcommand): readonly Flag[] {
  if (!releasedCommands.includes(verb.name)) return [];
  const used = usedFlags(verb).flatMap(flagNames);
  return releasedFlags.filter(({ name }) => !used.includes(name));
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
  parseGnuFlags(words, [...globalFlags, ...releasedFlags], 'leading');

/** Parses the arguments of `doozer`. A command's options may also precede its name. */
export function parseCommandLine(
  words: readonly string[],
  verbs: readonly Subcommand[],
): CommandLine {
  // The command is not known yet, so any command's option is skipped on the way to its name.
  const everyFlag = [...globalFlags, ...releasedFlags, ...verbs.flatMap(({ flags = [] }) => flags)];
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
