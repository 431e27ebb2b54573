// `del --recursive`: deletes a directory tree.
import { ClusterError, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { CliError, status } from '../cli-error.ts';
import { isFlagOn } from '../go-flags.ts';
import { checkPathArgument } from '../path-argument.ts';
import { withProgress } from '../progress.ts';
import type { CommandContext } from '../subcommand.ts';

type ListedFile = { readonly path: string; readonly revision: number };

/** The maximum number of concurrently changed files that the error message lists. */
const reportedPathsMax = 10;
/**
 * How many times in a row a listing may fail because its revision was compacted before it returned
 * a file.
 */
const attemptsMax = 5;

/**
 * Deletes the files at and below the path `given`, each only if it is unchanged since it was
 * listed. Deletes nothing if a file is newer than the revision `guard`.
 */
export async function deleteTree(
  context: CommandContext,
  given: string,
  guard: number,
): Promise<number> {
  const { note, print } = context;
  const path = checkPathArgument(given).replace(/(?<=.)\/+$/, '');
  if (/^\/ctl(\/|$)/.test(path)) {
    throw new CliError(
      `Error: ${path} is managed by the cluster; delete its files one by one, without --recursive`,
    );
  }
  const client = await context.connect();
  const listed = await withProgress(context.terminal, (show) =>
    listFiles(client, path, (count) => show(() => `${count} files found`)),
  );
  const newer = guard === -1 ? undefined : listed.find(({ revision }) => revision > guard);
  if (newer !== undefined) {
    throw new CliError(
      `Error: ${newer.path} was written at revision ${newer.revision}, after ${guard}; nothing was deleted (REV_MISMATCH)`,
      status.mismatch,
    );
  }
  if (listed.length === 0) {
    note(`doozer: no files at ${path}`);
    return status.done;
  }
  await confirm(context, path, listed.length);
  const changed = await deleteAll(context, client, listed);
  const deleted = listed.length - changed.length;
  await print('', { path, deleted, changed });
  note(
    `doozer: ${formatFileCount(deleted)} deleted; "doozer history ${path}" shows how to restore them`,
  );
  const more =
    changed.length > reportedPathsMax ? ` and ${changed.length - reportedPathsMax} more` : '';
  if (changed.length > 0) {
    note(
      `doozer: not deleted because of a concurrent write: ${changed.slice(0, reportedPathsMax).join(', ')}${more}`,
    );
    return status.mismatch;
  }
  if (path === '/' || (await client.stat(path)) === null) return status.done;
  note(
    `doozer: files were written below ${path} during the deletion; "doozer find ${path}" lists them`,
  );
  return status.mismatch;
}

const formatFileCount = (count: number): string => `${count} file${count === 1 ? '' : 's'}`;

/**
 * Lists the files at and below `path`, except the cluster's own. If the listing's revision is
 * compacted, it resumes at a later one. That is safe because each delete checks the revision of its
 * own file.
 */
async function listFiles(
  client: Client,
  path: string,
  onProgress: (count: number) => void,
): Promise<ListedFile[]> {
  const top = await client.stat(path);
  if (top === null) return [];
  if (top.kind === 'file') return [{ path, revision: top.revision }];
  const listed: ListedFile[] = [];
  let after: string | undefined;
  for (let attempts = 1; ; attempts++) {
    try {
      for await (const file of client.walk(path === '/' ? '/**' : `${path}/**`, { after })) {
        after = file.path;
        attempts = 0;
        if (file.path.startsWith('/ctl/')) continue;
        // Keep only the path and the revision, so that the values can be garbage-collected.
        listed.push({ path: file.path, revision: file.revision });
        onProgress(listed.length);
        if (listed.length > limits.recursiveDeleteFilesMax) throw tooMany(path);
      }
      return listed;
    } catch (error) {
      const isLost = error instanceof ClusterError && error.code === 'ERR_COMPACTED';
      if (!isLost || attempts >= attemptsMax) throw error;
    }
  }
}

const tooMany = (path: string): CliError =>
  new CliError(
    `Error: ${path} has more than ${limits.recursiveDeleteFilesMax} files; delete its subdirectories one at a time`,
  );

/** @throws CliError if the user declines, or if there is no terminal and --yes was not given. */
async function confirm(
  { flags, terminal }: CommandContext,
  path: string,
  count: number,
): Promise<void> {
  if (isFlagOn(flags, 'yes')) return;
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
    if (done > 0)
      note(`doozer: ${done} of ${formatFileCount(listed.length)} were deleted before this error:`);
    throw error;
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
