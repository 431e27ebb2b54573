import { formatOfDocument } from '../../../core/documents/index.ts';
import {
  describeChange,
  type ImportChange,
  planImport,
  toStep,
} from '../../../operations/files/import.ts';
import {
  directoryPrefix,
  formatFileCount,
  rejectClusterPath,
} from '../../../operations/files/listing.ts';
import { isAtomic, notAtomicReason } from '../../../operations/files/steps.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { bytesField, jsonLine } from '../../kit/output/output.ts';
import { checkWithPrograms } from '../files/check-programs.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { maskBodies } from '../files/masked-bodies.ts';
import { checkMemory, setChecked } from '../files/memory-check.ts';
import { runSteps } from '../files/run-steps.ts';
import { withUndo } from '../files/undo-advice.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { formatOfFile } from '../formats/document.ts';
import { isErrorResponse } from '../formats/error-response.ts';
import { formatBody } from '../formats/format.ts';
import type { Action } from '../subcommand.ts';
import { readInput } from './input.ts';
import { requireListDeletionsAllowed } from './list-deletions.ts';
import type { ImportOptions } from './options.ts';
import { checkStaysTemporary } from './temporary-files.ts';

/** After this many lines of output, the undo command has probably scrolled out of sight. */
const screenLines = 20;

export const importTree: Action<ImportOptions> = async (context, [given = '', file = '-']) => {
  const { options, isJson, lifts, optionFor, printNotice, terminal } = context;
  if (!given.startsWith('/') && formatOfFile(given) !== null) {
    throw new CliError(
      `doozer: the directory in the cluster comes first; use: doozer import PATH ${given}`,
      status.usage,
    );
  }
  const path = parsePathArgument(given);
  rejectClusterPath(path);
  const { dryRun: isDryRun = false, prune: prunes } = options;
  const prunesLists = lifts('surplus-files');
  if (options.merge && (prunes || prunesLists))
    throw new CliError(
      `doozer: ${prunes ? '--prune' : optionFor('surplus-files')} and --merge cannot be combined`,
      status.usage,
    );
  const prompt = file === '-' ? terminal.findTtyPrompt?.() : undefined;
  const guard = prunes && !isDryRun ? new DeletionGuard(context, given, { prompt }) : null;
  const contents = await readInput(context, file, path);
  const client = await context.connect();
  if (
    formatOfDocument(path) !== null &&
    !lifts('document-name') &&
    (await client.stat(path)) === null
  )
    throw new CliError(
      `Error: this would make ${path} a directory; nothing was written. To store one document under that name, use "doozer config apply"; for a directory, add ${optionFor('document-name')}`,
    );
  const { changes, deletedPaths, leasedPaths } = await planImport(client, path, contents, {
    memory: { checkMemory, setChecked },
    isDryRun,
    deletes: prunes ? 'all' : options.merge ? 'none' : 'surplus',
  });
  if (!prunes)
    requireListDeletionsAllowed(context, contents, deletedPaths, 'to delete nothing, add --merge');
  checkStaysTemporary(context, leasedPaths);
  const steps = changes.map(toStep);
  const pathsOf = (word: string): string[] =>
    changes.filter((change) => describeChange(change) === word).map((change) => change.path);
  const [addedPaths, overwrittenPaths] = [pathsOf('added'), pathsOf('changed')];
  const kept = contents.files.size - addedPaths.length;
  const summary = `${addedPaths.length} added, ${overwrittenPaths.length} changed, ${deletedPaths.length} deleted, ${kept - overwrittenPaths.length} unchanged`;
  const suspicion = findSuspicion(contents, path, deletedPaths, kept === 0);
  if (suspicion !== null && !lifts('failed-input')) {
    const lost = overwrittenPaths.length + deletedPaths.length;
    const goal = lost === 0 ? 'import it' : `delete or overwrite ${formatFileCount(lost)}`;
    throw new CliError(
      `Error: the input ${suspicion}; nothing was written. To ${goal} anyway, add ${optionFor('failed-input')}`,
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
    await runSteps(context, steps, { name: 'the import', resumeAdvice: 'run it again' });
    await writeBuffered(terminal, formatChanges(changes, isJson));
    if (terminal.isOutputTty && changes.length > screenLines) repeatUndo();
  });
  printNotice(`doozer: imported: ${summary}`);
};

/** A key such as "message" is suspicious only if the import `keepsNothing` of the directory. */
function findSuspicion(
  { files, likelyMistake, nestedDirectories }: DocumentContents,
  path: string,
  deletedPaths: readonly string[],
  keepsNothing: boolean,
): string | null {
  if (likelyMistake !== null || deletedPaths.length === 0) return likelyMistake;
  if (files.size === 0) return 'has no values, as when a command has found nothing';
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
