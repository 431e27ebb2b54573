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
  /** The names of the files in `folder` that start with `prefix`. */
  | {
      readonly kind: 'names';
      readonly folder: Path;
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
  verbs: readonly Subcommand[],
): Completions {
  const typed = words.at(-1) ?? '';
  const { flags, name, verb } = parseCommandLine(words.slice(0, -1), verbs);
  const table = verb === undefined ? globalFlags : usedFlags(verb);
  if (flags.kind === 'bad') {
    return completeFlagValue(flags, [...table, ...verbs.flatMap((one) => one.flags ?? [])], typed);
  }
  if (verb === undefined && name !== undefined) return nothing;
  if (typed.startsWith('-') && !words.slice(0, -1).includes('--')) {
    return filterByPrefix(typed, flagCandidates(table));
  }
  return verb === undefined
    ? filterByPrefix(typed, subcommandCandidates(verbs))
    : completeArgument(verb, flags.rest.length, { flags, typed, verbs });
}

/** Completes a `doozerd` command line, like `completeDoozer`. */
export function completeDoozerd(words: readonly string[]): Completions {
  const typed = words.at(-1) ?? '';
  const command = doozerdCommands.find(({ name }) => words.length > 1 && name === words[0]);
  const table = command?.flags ?? doozerdFlagTable;
  const before = parseGnuFlags(words.slice(command === undefined ? 0 : 1, -1), table, 'anywhere');
  if (before.kind === 'bad') return completeFlagValue(before, table, typed);
  if (typed.startsWith('-')) return filterByPrefix(typed, flagCandidates(table));
  if (command !== undefined) return before.rest.length === 0 ? { kind: 'folders' } : nothing;
  const commands = doozerdCommands.map(
    ({ name }): Candidate => [name, 'operate on a data directory'],
  );
  return before.given.length === 0 ? filterByPrefix(typed, commands) : nothing;
}

/** Completes the value of the flag before the cursor. */
function completeFlagValue(
  { given, wants }: BadFlag,
  table: readonly Flag[],
  typed: string,
): Completions {
  const flag = table.find(({ name }) => name === wants);
  const choice = { level: logLevels, form: keyForms, format: ['json', 'yaml', 'env'] }[
    flag?.value ?? ''
  ];
  if (choice !== undefined) {
    return filterByPrefix(
      typed,
      choice.map((word): Candidate => [word, '']),
    );
  }
  if (flag?.value === 'glob') {
    return { kind: 'paths', prefix: typed, flags: { kind: 'parsed', given, rest: [] } };
  }
  if (flag?.value === 'file') return { kind: 'files' };
  return ['dir', 'folder', 'store'].includes(flag?.value ?? '') ? { kind: 'folders' } : nothing;
}

type CursorContext = {
  readonly typed: string;
  readonly flags: ParsedFlags;
  readonly verbs: readonly Subcommand[];
};

/** Completes argument number `at` of a command, based on the argument's name. */
function completeArgument(
  verb: Subcommand,
  at: number,
  { flags, typed, verbs }: CursorContext,
): Completions {
  const last = verb.args.at(-1) ?? '';
  const given = verb.args[at] ?? (/\.\.\.\]?$/.test(last) ? last : '');
  const name = given.replace(/^\[|\.{3}\]?$|\]$/g, '');
  const choice = verb.words?.[name];
  if (choice !== undefined)
    return filterByPrefix(
      typed,
      choice.map((word): Candidate => [word, '']),
    );
  switch (name) {
    case 'path':
    case 'more':
    case 'source':
    case 'target':
    case 'glob':
      return { kind: 'paths', prefix: typed, flags };
    case 'space':
      return { kind: 'names', folder: keysDirectory, prefix: typed, flags };
    case 'service':
      return { kind: 'names', folder: servicesDirectory, prefix: typed, flags };
    case 'client':
      return flags.rest[0] === 'add'
        ? nothing
        : { kind: 'names', folder: accessDirectory, prefix: typed, flags };
    case 'command':
      return filterByPrefix(typed, subcommandCandidates(verbs));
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
  table.flatMap((flag) => shownSpellings(flag).map((word): Candidate => [word, flag.text]));
