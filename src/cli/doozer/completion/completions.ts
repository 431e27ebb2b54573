import type { Command, Option } from 'commander';
import { keyForms, logLevels } from '../../../base/index.ts';
import { accessDirectory, keysDirectory, type Path } from '../../../core/paths/index.ts';
import { servicesDirectory } from '../../../core/services/index.ts';
import type { ClusterOptions } from '../../kit/arguments/cluster-address.ts';
import {
  type CommandLine,
  type Dialect,
  findSubcommand,
  lastGiven,
  readCommandLine,
  readOptions,
} from '../../kit/arguments/command-line.ts';
import { toDialect } from '../../kit/arguments/other-tools.ts';
import { shellNames } from './scripts.ts';

/** A completion and its description. */
type Candidate = readonly [word: string, text: string];

/** The completions that are valid at the cursor. */
export type Completions =
  | { readonly kind: 'words'; readonly words: readonly Candidate[] }
  /** Completed by the shell itself. */
  | { readonly kind: 'files' | 'folders' | 'programs' }
  /** Cluster paths that start with `prefix`. */
  | { readonly kind: 'paths'; readonly prefix: string; readonly cluster: ClusterOptions }
  /** The names of the files in `directory` that start with `prefix`. */
  | {
      readonly kind: 'names';
      readonly directory: Path;
      readonly prefix: string;
      readonly cluster: ClusterOptions;
    };

const nothing: Completions = { kind: 'words', words: [] };

/** The values of an argument or an option, by its name in the help. */
const choicesByName: Readonly<Record<string, readonly string[]>> = {
  level: logLevels,
  form: keyForms,
  format: ['json', 'yaml', 'env'],
  shell: shellNames,
};

/** Completes the last of `words`, which may be empty, for the program `name`. */
export async function complete(
  doozer: Command,
  name: string,
  words: readonly string[],
): Promise<Completions> {
  const [before, typed] = [words.slice(0, -1), words.at(-1) ?? ''];
  const [line, dialect] = await readWords(doozer, name, before);
  const { args, command, given, problem } = line;
  if (problem !== null) {
    const valueName = /<(.*)>/.exec(problem.optionWithoutValue?.flags ?? '')?.[1];
    return completeValue(valueName ?? '', line, typed);
  }
  const declared = command.registeredArguments;
  if (declared.length === 0 && command.commands.length > 0 && args.length > 0) return nothing;
  if (typed.startsWith('-') && !before.includes('--')) {
    const options = new Set([...command.options, ...dialect.globalOptions]);
    return filterByPrefix(typed, [...options].flatMap(toOptionCandidates));
  }
  // A command of doozerd must be the first word.
  if (declared.length === 0)
    return name === 'doozerd' && given.length > 0 ? nothing : completeCommand(command, typed);
  const argument = declared[args.length] ?? declared.find(({ variadic }) => variadic);
  return completeValue(argument?.name() ?? '', line, typed);
}

async function readWords(
  doozer: Command,
  name: string,
  words: readonly string[],
): Promise<[CommandLine, Dialect]> {
  if (name !== 'doozerd')
    return [readCommandLine(doozer, words, toDialect(doozer)), toDialect(doozer)];
  const { createDoozerdProgram, doozerdDialect } = await import('../../doozerd/program.ts');
  const program = createDoozerdProgram();
  const command = findSubcommand(program, words[0] ?? '');
  return [
    readOptions(command ?? program, words.slice(command ? 1 : 0), doozerdDialect),
    doozerdDialect,
  ];
}

/** Completes an argument or the value of an option, by its name in the help. */
function completeValue(
  name: string,
  { args, command, given, problem }: CommandLine,
  prefix: string,
): Completions {
  const choices = choicesByName[name];
  if (choices !== undefined)
    return filterByPrefix(
      prefix,
      choices.map((word) => [word, '']),
    );
  const cluster = { address: lastGiven(given, 'address'), boot: lastGiven(given, 'boot') };
  switch (name) {
    case 'path':
      // The <path> of an option may be local.
      return problem === null ? { kind: 'paths', prefix, cluster } : nothing;
    case 'source':
    case 'target':
    case 'glob':
      return { kind: 'paths', prefix, cluster };
    case 'space':
      return { kind: 'names', directory: keysDirectory, prefix, cluster };
    case 'service':
      return { kind: 'names', directory: servicesDirectory, prefix, cluster };
    case 'account':
      return { kind: 'names', directory: accessDirectory, prefix, cluster };
    case 'command': {
      const parent = args.reduce(
        (found, word) => found && (findSubcommand(found, word) ?? null),
        command.parent,
      );
      return parent && problem === null ? completeCommand(parent, prefix) : nothing;
    }
    case 'file':
      return { kind: 'files' };
    case 'dir':
    case 'folder':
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

const completeCommand = ({ commands }: Command, typed: string): Completions =>
  filterByPrefix(
    typed,
    commands
      .map((one): Candidate => [one.name(), one.summary()])
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );

const toOptionCandidates = ({ description, hidden, long, short }: Option): Candidate[] =>
  [short, long].flatMap((word) => (word === undefined || hidden ? [] : [[word, description]]));
