import { keyForms, logLevels } from '../../base/index.ts';
import { accessDirectory, keysDirectory, type Path } from '../../core/paths/index.ts';
import { servicesDirectory } from '../../core/services/index.ts';
import { parseCommandLine, usedFlags } from '../arguments/command-line.ts';
import type { BadFlag, ParsedFlags } from '../arguments/flags.ts';
import { type Flag, shownSpellings } from '../arguments/flags.ts';
import { parseGnuFlags } from '../arguments/parse.ts';
import { globalFlags } from '../arguments/shared-flags.ts';
import { doozerdCommands } from '../doozerd/commands.ts';
import { doozerdFlagTable } from '../doozerd/names.ts';
import type { Subcommand } from '../subcommand.ts';

/** A completion and its description. */
type Candidate = readonly [word: string, text: string];

/** The completions that are valid at the cursor. */
export type Completions =
  | { readonly kind: 'words'; readonly words: readonly Candidate[] }
  /** Completed by the shell itself. */
  | { readonly kind: 'files' | 'folders' | 'programs' }
  /** Cluster paths that start with `prefix`. `flags` identify the cluster. */
  | { readonly kind: 'paths'; readonly prefix: string; readonly flags: ParsedFlags }
  /** The names of the files in `directory` that start with `prefix`. */
  | {
      readonly kind: 'names';
      readonly directory: Path;
      readonly prefix: string;
      readonly flags: ParsedFlags;
    };

const nothing: Completions = { kind: 'words', words: [] };

/**
 * Completes a `doozer` command line. `words` are its arguments; the last one, which may be empty,
 * is being completed.
 */
export function completeDoozer(
  words: readonly string[],
  subcommands: readonly Subcommand[],
): Completions {
  const partialWord = words.at(-1) ?? '';
  const { flags, name, subcommand } = parseCommandLine(words.slice(0, -1), subcommands);
  const table = subcommand === undefined ? globalFlags : usedFlags(subcommand);
  if (flags.kind === 'bad') {
    return completeFlagValue(
      flags,
      [...table, ...subcommands.flatMap((one) => one.flags ?? [])],
      partialWord,
    );
  }
  if (subcommand === undefined && name !== undefined) return nothing;
  if (partialWord.startsWith('-') && !words.slice(0, -1).includes('--')) {
    return filterByPrefix(partialWord, flagCandidates(table));
  }
  return subcommand === undefined
    ? filterByPrefix(partialWord, subcommandCandidates(subcommands))
    : completeArgument(subcommand, flags.positionals.length, { flags, partialWord, subcommands });
}

/** Completes a `doozerd` command line, like `completeDoozer`. */
export function completeDoozerd(words: readonly string[]): Completions {
  const typed = words.at(-1) ?? '';
  const command = doozerdCommands.find(({ name }) => words.length > 1 && name === words[0]);
  const table = command?.flags ?? doozerdFlagTable;
  const before = parseGnuFlags(words.slice(command === undefined ? 0 : 1, -1), table, 'anywhere');
  if (before.kind === 'bad') return completeFlagValue(before, table, typed);
  if (typed.startsWith('-')) return filterByPrefix(typed, flagCandidates(table));
  if (command !== undefined) return before.positionals.length === 0 ? { kind: 'folders' } : nothing;
  const commands = doozerdCommands.map(
    ({ name }): Candidate => [name, 'operate on a data directory'],
  );
  return before.given.length === 0 ? filterByPrefix(typed, commands) : nothing;
}

/** Completes the value of the flag before the cursor. */
function completeFlagValue(
  { given, flagMissingValue }: BadFlag,
  table: readonly Flag[],
  typed: string,
): Completions {
  const flag = table.find(({ name }) => name === flagMissingValue);
  const choice = { level: logLevels, form: keyForms, format: ['json', 'yaml', 'env'] }[
    flag?.valuePlaceholder ?? ''
  ];
  if (choice !== undefined) {
    return filterByPrefix(
      typed,
      choice.map((word): Candidate => [word, '']),
    );
  }
  if (flag?.valuePlaceholder === 'glob') {
    return { kind: 'paths', prefix: typed, flags: { kind: 'parsed', given, positionals: [] } };
  }
  if (flag?.valuePlaceholder === 'file') return { kind: 'files' };
  return ['dir', 'folder', 'store'].includes(flag?.valuePlaceholder ?? '')
    ? { kind: 'folders' }
    : nothing;
}

type CursorContext = {
  readonly partialWord: string;
  readonly flags: ParsedFlags;
  readonly subcommands: readonly Subcommand[];
};

/** Completes argument number `at` of a command, based on the argument's name. */
function completeArgument(
  verb: Subcommand,
  at: number,
  { flags, partialWord, subcommands }: CursorContext,
): Completions {
  const last = verb.argumentNames.at(-1) ?? '';
  const given = verb.argumentNames[at] ?? (/\.\.\.\]?$/.test(last) ? last : '');
  const name = given.replace(/^\[|\.{3}\]?$|\]$/g, '');
  const choice = verb.choicesByArgument?.[name];
  if (choice !== undefined)
    return filterByPrefix(
      partialWord,
      choice.map((word): Candidate => [word, '']),
    );
  switch (name) {
    case 'path':
    case 'more':
    case 'source':
    case 'target':
    case 'glob':
      return { kind: 'paths', prefix: partialWord, flags };
    case 'space':
      return { kind: 'names', directory: keysDirectory, prefix: partialWord, flags };
    case 'service':
      return { kind: 'names', directory: servicesDirectory, prefix: partialWord, flags };
    case 'account':
      return flags.positionals[0] === 'add'
        ? nothing
        : { kind: 'names', directory: accessDirectory, prefix: partialWord, flags };
    case 'command':
      return filterByPrefix(partialWord, subcommandCandidates(subcommands));
    case 'file':
      return { kind: 'files' };
    case 'store':
      return { kind: 'folders' };
    case 'program':
      return { kind: 'programs' };
    default:
      return nothing;
  }
}

const filterByPrefix = (typed: string, words: readonly Candidate[]): Completions => ({
  kind: 'words',
  words: words.filter(([word]) => word.startsWith(typed)),
});

const subcommandCandidates = (verbs: readonly Subcommand[]): Candidate[] =>
  verbs.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map(({ name, summary }) => [name, summary]);

/** Returns the flags as they are spelled in the help. */
const flagCandidates = (table: readonly Flag[]): Candidate[] =>
  table.flatMap((flag) => shownSpellings(flag).map((word): Candidate => [word, flag.description]));
