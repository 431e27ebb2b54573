import { keyForms, logLevels } from '../../base/index.ts';
import { accessFolder, keysFolder, type Path } from '../../core/paths/index.ts';
import { servicesFolder } from '../../core/services/index.ts';
import { flagTableOf } from '../doozer-help.ts';
import { folderCommands, folderOptions } from '../doozerd/folder.ts';
import { doozerdFlagTable } from '../doozerd/help.ts';
import { restoreFlags } from '../doozerd/restore.ts';
import { type Flag, kindsOf } from '../flag-table.ts';
import { type BadFlag, type ParsedFlags, parseGoFlags, parseSpreadFlags } from '../go-flags.ts';
import { flagParserOf, type Verb } from '../verb.ts';

/** A completion and its description. */
type Candidate = readonly [word: string, text: string];

/** The completions that are valid at the cursor. */
export type Offer =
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

const nothing: Offer = { kind: 'words', words: [] };

/**
 * Completes a `doozer` command line. `words` are its arguments; the last one, which may be empty,
 * is being completed.
 */
export function offerDoozer(words: readonly string[], verbs: readonly Verb[]): Offer {
  const typed = words.at(-1) ?? '';
  const table = flagTableOf(verbs);
  const before = parseGoFlags(words.slice(0, -1), kindsOf(table));
  if (before.kind === 'bad') return offerValue(before, table, typed);
  const [name, ...rest] = before.rest;
  if (name === undefined) {
    return typed.startsWith('-')
      ? beginning(typed, flagWords(table))
      : beginning(typed, verbWords(verbs));
  }
  const verb = verbs.find((known) => known.name === name);
  if (verb === undefined) return nothing;
  const after = flagParserOf(verb)(rest, kindsOf(table));
  const given = [...before.given, ...after.given];
  if (after.kind === 'bad') return offerValue({ ...after, given }, table, typed);
  if ((after.rest.length === 0 || verb.hasActions === true) && typed.startsWith('-')) {
    const useful = table.filter(({ verbs: users }) => users?.includes(name) ?? true);
    return beginning(typed, flagWords(useful));
  }
  return offerArgument(verb, after.rest.length, { flags: { ...after, given }, typed, verbs });
}

/** Completes a `doozerd` command line, like `completeDoozer`. */
export function offerDoozerd(words: readonly string[]): Offer {
  const typed = words.at(-1) ?? '';
  if (words.length > 1 && folderCommands.has(words[0] ?? '')) {
    const option = folderOptions[words[0] ?? ''];
    if (!typed.startsWith('-')) return { kind: 'folders' };
    return option === undefined ? nothing : beginning(typed, [[option.name, option.text]]);
  }
  if (words.length > 1 && words[0] === 'restore') {
    const given = parseSpreadFlags(words.slice(1, -1), kindsOf(restoreFlags));
    if (given.kind === 'bad') return offerValue(given, restoreFlags, typed);
    if (typed.startsWith('-')) return beginning(typed, flagWords(restoreFlags, '-'));
    return given.rest.length === 0 ? { kind: 'folders' } : nothing;
  }
  const before = parseGoFlags(words.slice(0, -1), kindsOf(doozerdFlagTable));
  if (before.kind === 'bad') return offerValue(before, doozerdFlagTable, typed);
  if (typed.startsWith('-')) return beginning(typed, flagWords(doozerdFlagTable, '-'));
  const commands = [...folderCommands, 'restore'].map(
    (name): Candidate => [name, 'operate on a data directory'],
  );
  return before.given.length === 0 ? beginning(typed, commands) : nothing;
}

/** Completes the value of the flag before the cursor. */
function offerValue({ given, wants }: BadFlag, table: readonly Flag[], typed: string): Offer {
  const flag = table.find(({ name }) => name === wants);
  const choice = { level: logLevels, form: keyForms }[flag?.value ?? ''];
  if (choice !== undefined) {
    return beginning(
      typed,
      choice.map((word): Candidate => [word, '']),
    );
  }
  if (flag?.value === 'glob') {
    return { kind: 'paths', prefix: typed, flags: { kind: 'parsed', given, rest: [] } };
  }
  if (flag?.value === 'file') return { kind: 'files' };
  return flag?.value === 'folder' || flag?.value === 'store' ? { kind: 'folders' } : nothing;
}

type Place = {
  readonly typed: string;
  readonly flags: ParsedFlags;
  readonly verbs: readonly Verb[];
};

/** Completes argument number `at` of a command, based on the argument's name. */
function offerArgument(verb: Verb, at: number, { flags, typed, verbs }: Place): Offer {
  const last = verb.args.at(-1) ?? '';
  const given = verb.args[at] ?? (/\.\.\.\]?$/.test(last) ? last : '');
  const name = given.replace(/^\[|\.{3}\]?$|\]$/g, '');
  const choice = verb.words?.[name];
  if (choice !== undefined)
    return beginning(
      typed,
      choice.map((word): Candidate => [word, '']),
    );
  switch (name) {
    case 'path':
    case 'more':
    case 'glob':
      return { kind: 'paths', prefix: typed, flags };
    case 'space':
      return { kind: 'names', folder: keysFolder, prefix: typed, flags };
    case 'service':
      return { kind: 'names', folder: servicesFolder, prefix: typed, flags };
    case 'client':
      return flags.rest[0] === 'add'
        ? nothing
        : { kind: 'names', folder: accessFolder, prefix: typed, flags };
    case 'command':
      return beginning(typed, verbWords(verbs));
    case 'store':
      return { kind: 'folders' };
    case 'program':
      return { kind: 'programs' };
    default:
      return nothing;
  }
}

const beginning = (typed: string, words: readonly Candidate[]): Offer => ({
  kind: 'words',
  words: words.filter(([word]) => word.startsWith(typed)),
});

const verbWords = (verbs: readonly Verb[]): Candidate[] =>
  verbs.map(({ name, summary }) => [name, summary]);

/** Returns the flags as they are spelled in the help. */
const flagWords = (table: readonly Flag[], dashesOfLong: '-' | '--' = '--'): Candidate[] =>
  table.map(({ name, text }) => [(name.length === 1 ? '-' : dashesOfLong) + name, text]);
