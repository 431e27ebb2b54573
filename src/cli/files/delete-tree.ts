// Deletes many files, for `rm --recursive`, `del --recursive` and `del --prefix`.
import { ClusterError, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { CliError, status } from '../cli-error.ts';
import { rethrowWithUnknownEffect } from '../errors.ts';
import { isFlagOn } from '../go-flags.ts';
import { checkPathArgument, parsePrefixArgument } from '../path-argument.ts';
import { withProgress } from '../progress.ts';
import type { CommandContext } from '../subcommand.ts';
import {
  collectFiles,
  formatFileCount,
  type ListedFile,
  listFiles,
  rejectClusterPath,
  walkPrefixResuming,
} from './listing.ts';

/** The maximum number of concurrently changed files that the error message lists. */
const reportedPathsMax = 10;

/** Runs `del --recursive`, which deletes nothing if a file is newer than the revision `guard`. */
export async function deleteTree(
  context: CommandContext,
  given: string,
  guard: number,
): Promise<number> {
  const path = checkPathArgument(given).replace(/(?<=.)\/+$/, '');
  rejectClusterPath(path);
  const listed = await listFiles(context.terminal, await context.connect(), path);
  const newer = guard === -1 ? undefined : listed.find(({ revision }) => revision > guard);
  if (newer !== undefined) {
    throw new CliError(
      `Error: ${newer.path} was written at revision ${newer.revision}, after ${guard}; nothing was deleted (REV_MISMATCH)`,
      status.mismatch,
    );
  }
  return deleteFiles(context, listed, { path, isConfirmed: isFlagOn(context.flags, 'yes') });
}

/** Runs `del --prefix`. */
export async function deletePrefix(context: CommandContext, given: string): Promise<number> {
  const { flags, terminal } = context;
  const prefix = parsePrefixArgument(given);
  rejectClusterPath(prefix);
  const listed = await collectFiles(terminal, walkPrefixResuming(await context.connect(), prefix));
  const isConfirmed = isFlagOn(flags, 'yes') || (terminal.ask === undefined && prefix !== '/');
  return deleteFiles(context, listed, { path: prefix, isConfirmed, isPrefix: true });
}

type Deletion = {
  /** The path or prefix that selected the files. */
  readonly path: string;
  readonly isPrefix?: boolean;
  /** If false, the user is asked first. */
  readonly isConfirmed: boolean;
};

/** Deletes the files, each only if it is unchanged since it was listed. */
export async function deleteFiles(
  context: CommandContext,
  listed: readonly ListedFile[],
  { isConfirmed, isPrefix = false, path }: Deletion,
): Promise<number> {
  const { note, print } = context;
  const shown = isPrefix ? `${path}**` : path;
  if (listed.length === 0) {
    note(`doozer: no files at ${shown}`);
    return status.done;
  }
  if (!isConfirmed) await confirm(context, shown, listed.length);
  const client = await context.connect();
  const changed = await deleteAll(context, client, listed);
  const deleted = listed.length - changed.length;
  await print('', { path, deleted, changed });
  const parent = isPrefix ? path.slice(0, path.lastIndexOf('/')) || '/' : path;
  note(
    `doozer: ${formatFileCount(deleted)} deleted; "doozer history ${parent}" shows how to restore them`,
  );
  const more =
    changed.length > reportedPathsMax ? ` and ${changed.length - reportedPathsMax} more` : '';
  if (changed.length > 0) {
    note(
      `doozer: not deleted because of a concurrent write: ${changed.slice(0, reportedPathsMax).join(', ')}${more}`,
    );
    return status.mismatch;
  }
  const isEmpty = async (): Promise<boolean> =>
    isPrefix
      ? (await collectFiles(context.terminal, walkPrefixResuming(client, path))).length === 0
      : path === '/' || (await client.stat(path)) === null;
  if (await isEmpty().catch(rethrowWithUnknownEffect)) return status.done;
  note(
    `doozer: files were written below ${parent} during the deletion; "doozer find ${parent}" lists them`,
  );
  return status.mismatch;
}

/** @throws CliError if the user declines, or if there is no terminal. */
async function confirm({ terminal }: CommandContext, path: string, count: number): Promise<void> {
  const parts = Math.ceil(count / limits.transactionOperationsMax);
  const how = parts === 1 ? '' : `, in ${parts} steps`;
  if (terminal.ask === undefined) {
    throw new CliError(
      `Error: ${formatFileCount(count)} at ${path} would be deleted${how}, and there is no terminal to confirm this; add --yes`,
    );
  }
  const answer = await terminal.ask(`Delete ${formatFileCount(count)} at ${path}${how}? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError('doozer: nothing was deleted');
}

/**
 * Deletes the files in as few transactions as possible. Returns the paths that were skipped because
 * they changed.
 */
async function deleteAll(
  { note, terminal }: CommandContext,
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
    note(`doozer: ${done} of ${formatFileCount(listed.length)} were deleted before this error:`);
    rethrowWithUnknownEffect(error);
  }
  return changed;
}

async function deleteBatch(client: Client, batch: readonly ListedFile[]): Promise<string[]> {
  const { del } = await import('../../client/connect/index.ts');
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
