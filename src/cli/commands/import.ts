import { limits } from '../../base/index.ts';
import { formatOfDocument } from '../../core/documents/index.ts';
import { parsePathArgument } from '../arguments/path-argument.ts';
import { beginChange } from '../begin-change.ts';
import { checkHelp, checkWithPrograms } from '../config/programs.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { importFlags } from '../files/import-flags.ts';
import { readInput } from '../files/import-input.ts';
import {
  describeChange,
  describeForeignItems,
  type ImportChange,
  planImport,
  toStep,
} from '../files/import-plan.ts';
import { directoryPrefix, formatFileCount, rejectClusterPath } from '../files/listing.ts';
import { applySteps, isAtomic, notAtomicReason } from '../files/steps.ts';
import { withUndo } from '../files/undo-advice.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { formatOfFile } from '../formats/document.ts';
import { isErrorResponse } from '../formats/error-response.ts';
import { formatBody } from '../formats/format.ts';
import { CliError, status } from '../output/cli-error.ts';
import { maskBodies } from '../output/masked-bodies.ts';
import { bytesField, jsonLine } from '../output/output.ts';
import { defineCommand } from '../subcommand.ts';

/** After this many lines of output, the undo command has probably scrolled out of sight. */
const screenLines = 20;

export const importTree = defineCommand({
  name: 'import',
  outlivesReader: () => true,
  argumentNames: ['path', '[file]'],
  flags: importFlags,
  summary: 'write the keys of a JSON, YAML, TOML, .env or properties file to a directory',
  help: `Reads the local <file>, or standard input, and writes each of its values to a file below the directory <path>. Objects
become directories, and so do lists, with the names 0, 1 and so on. A list deletes the surplus items that the history shows
to be from an earlier import. For any other files in its directory, it needs --prune or --merge.
In a .env file, DB__HOST stands for DB/HOST.
The output of "consul kv export" and "etcdctl get -w json" is recognised. A Consul export of <path> itself returns to
its own paths.
Values stay text as they are written: 007, 1e3, no and null are not reinterpreted. See "doozer help export" for binary values.
A warning names what a directory cannot keep, such as empty lists and nulls. "doozer config apply" keeps a whole document.

The whole input is checked first, and an error names the line. Only files that differ are written. Up to ${limits.transactionOperationsMax} changes with
1 MiB in total are atomic. More are written in several steps, after a warning. An import that deletes or overwrites
files prints the command that undoes it.

An incomplete export is rejected. On a terminal, --prune asks before it deletes most of the directory. In a script, it
needs --yes for "/" and for a path with a trailing slash. So does an input that looks like a failure, such as [], or
"404: Not Found" in place of all files. To delete everything, import {}.

${checkHelp}

Prints "added", "changed" or "deleted" and the path for each change. With --json, each line is {"path": PATH,
"change": WORD}, and --dry-run adds "previous" and "body", or "previousBase64" and "bodyBase64", which hide
nothing. Exit status 1 if another client writes an affected file meanwhile.`,
  examples: [
    'doozer import /config config.yaml --prune --dry-run',
    'doozer import /config/web .env',
    'doozer export /config | doozer import /config --address 10.0.1.1:8046',
  ],
  run: async (context, [given = '', file = '-']) => {
    const { flags, isJson, printNotice, terminal } = context;
    if (!given.startsWith('/') && formatOfFile(given) !== null) {
      throw new CliError(
        `doozer: the directory in the cluster comes first; use: doozer import PATH ${given}`,
        status.usage,
      );
    }
    const path = parsePathArgument(given);
    rejectClusterPath(path);
    const [isDryRun, prunes] = [flags['dry-run'], flags.prune];
    if (prunes && flags.merge)
      throw new CliError('doozer: --prune and --merge cannot be combined', status.usage);
    const prompt = file === '-' ? terminal.findTtyPrompt?.() : undefined;
    const guard = prunes && !isDryRun ? new DeletionGuard(context, given, { prompt }) : null;
    const contents = await readInput(context, file, path);
    const client = await context.connect();
    if (formatOfDocument(path) !== null && !flags.force && (await client.stat(path)) === null)
      throw new CliError(
        `Error: this would make ${path} a directory; nothing was written. To store one document under that name, use "doozer config apply"; for a directory, add --force`,
      );
    const { changes, foreignItems, isListImport } = await planImport(client, path, contents, {
      isDryRun,
      deletes: prunes ? 'all' : flags.merge ? 'none' : 'imported',
    });
    if (foreignItems.length > 0)
      throw new CliError(
        `Error: ${describeForeignItems(foreignItems)}; nothing was written. To keep them, add --merge; to delete them and every other file in ${path} that the input lacks, add --prune`,
      );
    const steps = changes.map(toStep);
    const pathsOf = (word: string): string[] =>
      changes.filter((change) => describeChange(change) === word).map((change) => change.path);
    const [addedPaths, overwrittenPaths, deletedPaths] = [
      pathsOf('added'),
      pathsOf('changed'),
      pathsOf('deleted'),
    ];
    beginChange(client, { ...context.purpose, isListImport });
    const kept = contents.files.size - addedPaths.length;
    const summary = `${addedPaths.length} added, ${overwrittenPaths.length} changed, ${deletedPaths.length} deleted, ${kept - overwrittenPaths.length} unchanged`;
    const suspicion = findSuspicion(contents, path, deletedPaths, kept === 0);
    if (suspicion !== null && !flags.yes) {
      const lost = overwrittenPaths.length + deletedPaths.length;
      const goal = lost === 0 ? 'import it' : `delete or overwrite ${formatFileCount(lost)}`;
      throw new CliError(
        `Error: the input ${suspicion}; nothing was written. To ${goal} anyway, add --yes`,
      );
    }
    await checkWithPrograms(context, changes, ({ body }) => body);
    if (isDryRun) {
      await writeBuffered(terminal, formatDiff(changes, isJson));
      if (!(await isAtomic(steps))) printNotice(`doozer: warning: the import ${notAtomicReason}`);
      printNotice(`doozer: dry run, so nothing was written: ${summary}`);
      return;
    }
    if (deletedPaths.length > 0) {
      const question = `Delete ${deletedPaths.length} of ${formatFileCount(deletedPaths.length + kept)} at ${path}`;
      await guard?.confirm(question, deletedPaths.length > kept);
    }
    await withUndo(context, { addedPaths, deletedPaths, overwrittenPaths }, async (repeatUndo) => {
      await applySteps(context, steps, { name: 'the import', resumeAdvice: 'run it again' });
      await writeBuffered(terminal, formatChanges(changes, isJson));
      if (terminal.isOutputTty && changes.length > screenLines) repeatUndo();
    });
    printNotice(`doozer: imported: ${summary}`);
  },
});

/** A key such as "message" is suspicious only if the import `keepsNothing` of the directory. */
function findSuspicion(
  { files, likelyMistake, nestedDirectories }: DocumentContents,
  path: string,
  deletedPaths: readonly string[],
  keepsNothing: boolean,
): string | null {
  if (likelyMistake !== null || deletedPaths.length === 0) return likelyMistake;
  const toName = (one: string): string => one.slice(directoryPrefix(path).length);
  for (const directory of nestedDirectories) {
    const moved = deletedPaths.find((one) => files.has(`${directory}/${toName(one)}`));
    if (moved !== undefined)
      return `has full keys, so it replaces ${moved} with ${directory}/${toName(moved)} (an export with --format json has relative keys)`;
  }
  return keepsNothing && isErrorResponse(Array.from(files.keys(), toName))
    ? `looks like an error message, and has none of the keys in ${path}`
    : null;
}

function* formatChanges(changes: readonly ImportChange[], isJson: boolean): Generator<string> {
  for (const change of changes) {
    const [path, word] = [change.path, describeChange(change)];
    yield isJson ? jsonLine({ path, change: word }) : `${word} ${path}\n`;
  }
}

function* formatDiff(changes: readonly ImportChange[], isJson: boolean): Generator<string> {
  for (const change of changes) {
    const { body, path, previousBody } = change;
    if (isJson) {
      const bodies = {
        ...(previousBody && bytesField('previous', previousBody)),
        ...(body && bytesField('body', body)),
      };
      yield jsonLine({ path, change: describeChange(change), ...bodies });
      continue;
    }
    const [before, after] = maskBodies(path, previousBody, body);
    if (before !== null) yield `- ${path} ${formatBody(before)}\n`;
    if (after !== null) yield `+ ${path} ${formatBody(after)}\n`;
  }
}
