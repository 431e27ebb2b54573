// Deletes many files, for `rm --recursive`, `del --recursive` and `del --prefix`.

import { ClusterError, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { parsePathArgument, parsePrefixArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../../kit/output/errors.ts';
import { formatNames } from '../../kit/output/name-list.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { checkDeletion } from '../config/write-check.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import {
  collectFiles,
  directoryPrefix,
  formatFileCount,
  type ListedFile,
  listFiles,
  rejectClusterPath,
  walkPrefix,
  walkPrefixResuming,
} from '../files/listing.ts';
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
  const listed = await listFiles(context.terminal, await context.connect(), path);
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
      return client.deleteTree(path, { guard, onProgress });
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

/** `changed` lists the remaining files that already existed at revision `startedAt`. */
async function findRemaining(client: Client, path: string, startedAt: number) {
  const top = await client.stat(path);
  if (top?.kind !== 'directory') {
    return {
      changed: top !== null && top.created <= startedAt ? [path] : [],
      isEmpty: top === null,
    };
  }
  const changed: string[] = [];
  let isEmpty = true;
  for await (const file of walkPrefix(client, directoryPrefix(path))) {
    isEmpty = false;
    if (file.created <= startedAt) changed.push(file.path);
  }
  return { changed, isEmpty };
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
  const listed = await collectFiles(context.terminal, walkPrefixResuming(client, prefix));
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
    deleteAll(context, client, listed),
  );
  const deletedCount = listed.length - changedPaths.length;
  const parentDirectory = isPrefix ? path.slice(0, path.lastIndexOf('/')) || '/' : path;
  const isEmpty = async (): Promise<boolean> =>
    isPrefix
      ? (await collectFiles(context.terminal, walkPrefixResuming(client, path))).length === 0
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

/**
 * Deletes the files in as few transactions as possible. Returns the paths that were skipped because
 * they changed.
 */
async function deleteAll(
  { printNotice, terminal }: CommandContext,
  client: Client,
  listed: readonly ListedFile[],
): Promise<string[]> {
  const size = limits.transactionOperationsMax;
  const changed: string[] = [];
  let done = 0;
  try {
    await withProgress(terminal, async (show) => {
      for (; done < listed.length; done += size) {
        changed.push(...(await deleteBatch(client, listed.slice(done, done + size))));
        show(() => `${done} of ${listed.length} files deleted`);
      }
    });
  } catch (error) {
    if (done === 0) throw error;
    printNotice(
      `doozer: ${done} of ${formatFileCount(listed.length)} were deleted before this error:`,
    );
    rethrowWithUnknownEffect(error);
  }
  return changed;
}

/** Finds the changed files with `stat` instead of by halving, so that the others are still deleted atomically. */
async function deleteBatch(client: Client, batch: readonly ListedFile[]): Promise<string[]> {
  const { del } = await import('../../../client/connect/index.ts');
  const changed: string[] = [];
  let left = batch;
  while (left.length > 0) {
    try {
      await client.transact({
        ifTrue: left.map(({ path, revision }) => del(path, { guard: revision })),
      });
      break;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_REV_MISMATCH') throw error;
      const newer = await findChangedPaths(client, left);
      if (newer.size === 0) throw error;
      changed.push(...newer);
      left = left.filter(({ path }) => !newer.has(path));
    }
  }
  return changed;
}

async function findChangedPaths(
  client: Client,
  files: readonly ListedFile[],
): Promise<ReadonlySet<string>> {
  const newer = new Set<string>();
  for (const { path, revision } of files) {
    const now = await client.stat(path);
    if (now?.kind === 'file' && now.revision > revision) newer.add(path);
  }
  return newer;
}
