// Deletes many files, for `rm --recursive`, `del --recursive` and `del --prefix`.
import { ClusterError, limits } from '../../../base/index.ts';
import { deleteListed, findRemaining } from '../../../operations/files/delete.ts';
import {
  collectFiles,
  directoryPrefix,
  formatFileCount,
  type ListedFile,
  listFiles,
  rejectClusterPath,
  walkPrefixResuming,
} from '../../../operations/files/listing.ts';
import { parsePathArgument, parsePrefixArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../../kit/output/errors.ts';
import { formatNames } from '../../kit/output/name-list.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { checkDeletion } from '../files/check-programs.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { withUndo } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';

/** Runs `del --recursive`, which deletes nothing if a file is newer than the revision `guard`. */
export async function deleteTree(
  context: CommandContext,
  given: string,
  guard: number,
): Promise<number> {
  const path = parsePathArgument(given);
  rejectClusterPath(path);
  const deletionGuard = new DeletionGuard(context, given, { needsConfirmation: true });
  await checkDeletion(context, [path], [directoryPrefix(path)]);
  if (deletionGuard.isConfirmed) {
    return (await deleteWithoutListing(context, path, guard)) ?? reportNoFiles(context, path);
  }
  const listed = await listWithProgress(context, path);
  const newer = guard === -1 ? undefined : listed.find(({ revision }) => revision > guard);
  if (newer !== undefined) {
    throw new CliError(
      `Error: ${newer.path} was written at revision ${newer.revision}, after ${guard}; nothing was deleted (REV_MISMATCH)`,
      status.mismatch,
    );
  }
  return deleteFiles(context, listed, deletionGuard, { path });
}

/**
 * Deletes the subtree on the server, for callers that need no confirmation. Returns the exit status,
 * or `null` if there were no files.
 */
export async function deleteWithoutListing(
  context: CommandContext,
  path: string,
  guard = -1,
): Promise<number | null> {
  const client = await context.connect();
  const top = await client.stat(path);
  if (top === null) return null;
  const glob = top.kind === 'file' ? path : `${directoryPrefix(path)}**`;
  return withUndo(context, { deletedGlob: glob }, () => deleteOnServer(context, path, guard));
}

async function deleteOnServer(
  context: CommandContext,
  path: string,
  guard: number,
): Promise<number | null> {
  const client = await context.connect();
  const startedAt = await client.revision();
  let deletedCount = 0;
  try {
    await withProgress(context.terminal, (show) => {
      const onProgress = (total: number): void => {
        deletedCount = total;
        show(() => `${formatFileCount(total)} deleted`);
      };
      return client.deleteTree(path, { unchangedSince: guard, onProgress });
    });
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_REV_MISMATCH') throw error;
    if (deletedCount === 0) {
      const message = `Error: ${error.message}; nothing was deleted (REV_MISMATCH)`;
      throw new CliError(message, status.mismatch);
    }
  }
  const { changed: changedPaths, isEmpty } = await findRemaining(client, path, startedAt).catch(
    rethrowWithUnknownEffect,
  );
  if (deletedCount === 0 && isEmpty) return null;
  // As in `deleteFiles`, new files anywhere in the tree are not worth a warning.
  return report(
    context,
    { path, parentDirectory: path, deletedCount, changedPaths },
    async () => isEmpty || path === '/',
  );
}

async function reportNoFiles(context: CommandContext, shown: string): Promise<number> {
  context.printNotice(`doozer: no files at ${shown}`);
  await warnIfEtcdKey(context, shown);
  return status.done;
}

/** Runs `del --prefix`. */
export async function deletePrefix(context: CommandContext, given: string): Promise<number> {
  const prefix = parsePrefixArgument(given);
  rejectClusterPath(prefix);
  const guard = new DeletionGuard(context, given, { isPrefix: true });
  await checkDeletion(context, [], [prefix]);
  const client = await context.connect();
  const listed = await withProgress(context.terminal, (show) =>
    collectFiles(walkPrefixResuming(client, prefix), show),
  );
  return deleteFiles(context, listed, guard, { path: prefix, isPrefix: true });
}

/** The path or prefix that selected the files. */
type DeletionTarget = { readonly path: string; readonly isPrefix?: boolean };

/** Deletes the files, each only if it is unchanged since it was listed. */
export async function deleteFiles(
  context: CommandContext,
  listed: readonly ListedFile[],
  guard: DeletionGuard,
  { isPrefix = false, path }: DeletionTarget,
): Promise<number> {
  const shown = isPrefix ? `${path}**` : path;
  if (listed.length === 0) return reportNoFiles(context, shown);
  const steps = Math.ceil(listed.length / limits.transactionOperationsMax);
  const how = steps === 1 ? '' : `, in ${steps} steps`;
  await guard.confirm(`Delete ${formatFileCount(listed.length)} at ${shown}${how}`, true);
  const client = await context.connect();
  const glob = isPrefix || listed[0]?.path === path ? shown : `${directoryPrefix(path)}**`;
  const changedPaths = await withUndo(context, { deletedGlob: glob }, () =>
    withProgress(context.terminal, (show) =>
      deleteListed(client, listed, {
        show,
        notify: (message) => context.printNotice(`doozer: ${message}`),
      }),
    ),
  );
  const deletedCount = listed.length - changedPaths.length;
  const parentDirectory = isPrefix ? path.slice(0, path.lastIndexOf('/')) || '/' : path;
  const isEmpty = async (): Promise<boolean> =>
    isPrefix
      ? (await collectFiles(walkPrefixResuming(client, path))).length === 0
      : path === '/' || (await client.stat(path)) === null;
  return report(context, { path, parentDirectory, deletedCount, changedPaths }, isEmpty);
}

type DeletionResult = {
  readonly path: string;
  /** The directory that contained the files. */
  readonly parentDirectory: string;
  readonly deletedCount: number;
  readonly changedPaths: readonly string[];
};

/** Prints the result and returns the exit status. */
async function report(
  { printNotice, print }: CommandContext,
  { path, parentDirectory, deletedCount, changedPaths }: DeletionResult,
  isEmpty: () => Promise<boolean>,
): Promise<number> {
  await print('', { path, deleted: deletedCount, changed: changedPaths });
  printNotice(`doozer: ${formatFileCount(deletedCount)} deleted`);
  if (changedPaths.length > 0) {
    printNotice(`doozer: not deleted because of a concurrent write: ${formatNames(changedPaths)}`);
    return status.mismatch;
  }
  if (await isEmpty().catch(rethrowWithUnknownEffect)) return status.done;
  printNotice(
    `doozer: files were written below ${parentDirectory} during the deletion; "doozer find ${parentDirectory}" lists them`,
  );
  return status.mismatch;
}

export async function listWithProgress(
  { connect, terminal }: CommandContext,
  path: string,
): Promise<ListedFile[]> {
  const client = await connect();
  return withProgress(terminal, (show) => listFiles(client, path, show));
}
