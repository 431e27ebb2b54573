import { limits } from '../../base/index.ts';
import { CliError, status } from '../cli-error.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { readLocalFile } from '../files/input.ts';
import {
  directoryPrefix,
  findObstacles,
  obstacleError,
  rejectClusterPath,
  walkPrefixResuming,
} from '../files/listing.ts';
import { applySteps, isAtomic, notAtomicReason, type Step } from '../files/steps.ts';
import { formatOfFile, parseFormatName, readDocument } from '../formats/document.ts';
import { quoteText, toText } from '../formats/format.ts';
import { isFlagOn, lastGiven } from '../go-flags.ts';
import { bytesField, jsonLine } from '../output.ts';
import { parsePathArgument } from '../path-argument.ts';
import type { CommandContext, Subcommand } from '../subcommand.ts';

export const importTree: Subcommand = {
  name: 'import',
  args: ['path', '[file]'],
  flags: [
    {
      name: 'format',
      value: 'format',
      text: "json, yaml or env (default: by the file's name, or else its first line)",
    },
    { name: 'dry-run', value: null, text: 'print the changes as a diff, and write nothing' },
    {
      name: 'prune',
      value: null,
      text: 'delete the files below <path> that are not in the input, unless they have a lease',
    },
  ],
  summary: 'write the keys of a JSON, YAML or .env file to a directory',
  help: `Reads the local <file>, or standard input, and writes each of its values to a file below the directory <path>. Objects
become directories, and so do lists, with the names 0, 1 and so on. In a .env file, DB__HOST stands for DB/HOST.
Values stay text as they are written: 007, 1e3, no and null are not reinterpreted. See "doozer help export" for binary values.

The whole input is checked first, and an error names the line. Only files that differ are written. Up to ${limits.transactionOperationsMax} changes with
1 MiB in total are atomic. More are written in several steps, after a warning.

Prints "added", "changed" or "deleted" and the path for each change. With --json, each line is {"path": PATH,
"change": WORD}, and --dry-run adds "previous" and "body", or "previousBase64" and "bodyBase64". Exit status 1 if
another client writes an affected file meanwhile.`,
  examples: [
    'doozer import /config config.yaml --prune --dry-run',
    'doozer import /config/web .env',
    'doozer export /config | doozer import /config --address 10.0.1.1:8046',
  ],
  run: async (context, [given = '', file = '-']) => {
    const { flags, isJson, note, terminal } = context;
    if (!given.startsWith('/') && formatOfFile(given) !== null) {
      throw new CliError(
        `doozer: the directory in the cluster comes first; use: doozer import PATH ${given}`,
        status.usage,
      );
    }
    const path = parsePathArgument(given);
    rejectClusterPath(path);
    const wanted = await readInput(context, file, path);
    const changes = await planChanges(context, path, wanted);
    const steps = changes.map(toStep);
    const count = (word: string) => changes.filter((change) => describe(change) === word).length;
    const unchanged = wanted.size - count('added') - count('changed');
    const summary = `${count('added')} added, ${count('changed')} changed, ${count('deleted')} deleted, ${unchanged} unchanged`;
    if (isFlagOn(flags, 'dry-run')) {
      await writeBuffered(terminal, formatDiff(changes, isJson));
      if (!(await isAtomic(steps))) note(`doozer: warning: the import ${notAtomicReason}`);
      note(`doozer: dry run, so nothing was written: ${summary}`);
      return;
    }
    await applySteps(context, steps, { name: 'the import', resume: 'run it again' });
    await writeBuffered(
      terminal,
      changes.map((change) =>
        isJson
          ? jsonLine({ path: change.path, change: describe(change) })
          : `${describe(change)} ${change.path}\n`,
      ),
    );
    note(`doozer: imported: ${summary}`);
  },
};

async function readInput(
  { flags, terminal }: CommandContext,
  file: string,
  path: string,
): Promise<Map<string, Uint8Array>> {
  const name = lastGiven(flags, 'format');
  const format = name === null ? formatOfFile(file) : parseFormatName(name);
  const source = file === '-' ? 'standard input' : file.replace(/^@/, '');
  const bytes = await (file === '-'
    ? terminal.readInput(limits.importBytesMax)
    : readLocalFile(source, limits.importBytesMax));
  const files = await readDocument({ source, bytes, format }, directoryPrefix(path));
  for (const one of files.keys()) rejectClusterPath(one);
  return files;
}

type Change = {
  readonly path: string;
  /** `null` for a deletion. */
  readonly body: Uint8Array | null;
  /** The revision of the existing file, or 0. */
  readonly revision: number;
  /** The existing body, which is retained only for a dry run. */
  readonly previous: Uint8Array | null;
};

const describe = ({ body, revision }: Change): string =>
  body === null ? 'deleted' : revision === 0 ? 'added' : 'changed';

const toStep = ({ body, path, revision }: Change): Step =>
  body === null ? { remove: { path, revision } } : { write: { path, body, revision } };

/** Compares the input with the cluster, and returns the changes in the order in which to apply them. */
async function planChanges(
  { connect, flags }: CommandContext,
  directory: string,
  wanted: ReadonlyMap<string, Uint8Array>,
): Promise<Change[]> {
  const client = await connect();
  if ((await client.stat(directory))?.kind === 'file')
    throw obstacleError(directory, 'delete it or import elsewhere');
  const [isDryRun, prunes] = [isFlagOn(flags, 'dry-run'), isFlagOn(flags, 'prune')];
  const writes = new Map<string, Change>();
  for (const [path, body] of wanted) writes.set(path, { path, body, revision: 0, previous: null });
  const others = new Set<string>();
  const deletions = new Map<string, Change>();
  for await (const { body: stored, lease, path, revision } of walkPrefixResuming(
    client,
    directoryPrefix(directory),
  )) {
    const body = wanted.get(path) ?? null;
    const change = { path, body, revision, previous: isDryRun ? stored : null };
    if (body === null) {
      others.add(path);
      if (prunes && lease === 0) deletions.set(path, change);
    } else if (lease === 0 && Buffer.compare(body, stored) === 0) writes.delete(path);
    else writes.set(path, change);
  }
  const obstacles = findObstacles(others, new Set(writes.keys()));
  for (const path of obstacles) {
    if (!deletions.has(path))
      throw obstacleError(
        path,
        prunes ? 'it has a lease, so delete it first' : 'delete it, or add --prune',
      );
  }
  // Other deletions come last, so that an import that stops halfway has removed as little as possible.
  const deleted = (isFirst: boolean) =>
    [...deletions.values()].filter(({ path }) => obstacles.has(path) === isFirst);
  return [...deleted(true), ...writes.values(), ...deleted(false)];
}

function* formatDiff(changes: readonly Change[], isJson: boolean): Generator<string> {
  for (const change of changes) {
    const { body, path, previous } = change;
    if (isJson) {
      const bodies = {
        ...(previous && bytesField('previous', previous)),
        ...(body && bytesField('body', body)),
      };
      yield jsonLine({ path, change: describe(change), ...bodies });
      continue;
    }
    if (previous !== null) yield `- ${path} ${formatBody(previous)}\n`;
    if (body !== null) yield `+ ${path} ${formatBody(body)}\n`;
  }
}

function formatBody(body: Uint8Array): string {
  const text = toText(body);
  return text === null ? `(${body.length} bytes of binary data)` : quoteText(text);
}
