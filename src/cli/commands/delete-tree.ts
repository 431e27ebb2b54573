// `del -recursive`: deletes a directory tree.
import { ClusterError, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { Complaint, status } from '../complaint.ts';
import { isOn } from '../go-flags.ts';
import { pathArgument } from '../path-argument.ts';
import { showing } from '../progress.ts';
import type { VerbContext } from '../verb.ts';

type Seen = { readonly path: string; readonly revision: number };

/** The maximum number of concurrently changed files that the error message lists. */
const namedMax = 10;
/**
 * The maximum number of consecutive listings that may lose their revision without returning a file.
 */
const attemptsMax = 5;

/**
 * Deletes the files at and below `given`, each only if it is unchanged since the listing. No file
 * may be newer than `guard`.
 */
export async function deleteTree(
  context: VerbContext,
  given: string,
  guard: number,
): Promise<number> {
  const { note, print } = context;
  const path = pathArgument(given).replace(/(?<=.)\/+$/, '');
  if (/^\/ctl(\/|$)/.test(path)) {
    throw new Complaint(
      `Error: ${path} is managed by the cluster; delete its files one by one, without -recursive`,
    );
  }
  const client = await context.connect();
  const seen = await showing(context.terminal, (show) =>
    filesAt(client, path, (count) => show(() => `${count} files found`)),
  );
  const newer = guard === -1 ? undefined : seen.find(({ revision }) => revision > guard);
  if (newer !== undefined) {
    throw new Complaint(
      `Error: ${newer.path} was written at revision ${newer.revision}, after ${guard}; nothing was deleted (REV_MISMATCH)`,
      status.mismatch,
    );
  }
  if (seen.length === 0) {
    note(`doozer: no files at ${path}`);
    return status.done;
  }
  await confirm(context, path, seen.length);
  const changed = await deleteAll(context, client, seen);
  const deleted = seen.length - changed.length;
  await print('', { path, deleted, changed });
  note(`doozer: ${counted(deleted)} deleted; "doozer history ${path}" shows how to restore them`);
  const more = changed.length > namedMax ? ` and ${changed.length - namedMax} more` : '';
  if (changed.length > 0) {
    note(
      `doozer: not deleted because of a concurrent write: ${changed.slice(0, namedMax).join(', ')}${more}`,
    );
    return status.mismatch;
  }
  if (path === '/' || (await client.stat(path)) === null) return status.done;
  note(
    `doozer: files were written below ${path} during the deletion; "doozer find ${path}" lists them`,
  );
  return status.mismatch;
}

const counted = (count: number): string => `${count} file${count === 1 ? '' : 's'}`;

/**
 * Lists the files at and below `path`, except the cluster's own. If the listing loses its revision, it
 * resumes at a later one: each file is deleted under its own guard, so they need no common revision.
 */
async function filesAt(
  client: Client,
  path: string,
  found: (count: number) => void,
): Promise<Seen[]> {
  const top = await client.stat(path);
  if (top === null) return [];
  if (top.kind === 'file') return [{ path, revision: top.revision }];
  const seen: Seen[] = [];
  let after: string | undefined;
  for (let attempts = 1; ; attempts++) {
    try {
      for await (const file of client.walk(path === '/' ? '/**' : `${path}/**`, { after })) {
        after = file.path;
        attempts = 0;
        if (file.path.startsWith('/ctl/')) continue;
        // Keep only the path and the revision, so that the values can be garbage-collected.
        seen.push({ path: file.path, revision: file.revision });
        found(seen.length);
        if (seen.length > limits.deletedTogetherMax) throw tooMany(path);
      }
      return seen;
    } catch (error) {
      const isLost = error instanceof ClusterError && error.code === 'ERR_COMPACTED';
      if (!isLost || attempts >= attemptsMax) throw error;
    }
  }
}

const tooMany = (path: string): Complaint =>
  new Complaint(
    `Error: ${path} has more than ${limits.deletedTogetherMax} files; delete its subdirectories one at a time`,
  );

/** @throws CliError if the user declines, or if there is no terminal and -yes was not given. */
async function confirm(
  { flags, terminal }: VerbContext,
  path: string,
  count: number,
): Promise<void> {
  if (isOn(flags, 'yes')) return;
  const parts = Math.ceil(count / limits.transactionOperationsMax);
  const how = parts === 1 ? '' : `, in ${parts} steps`;
  if (terminal.ask === undefined) {
    throw new Complaint(
      `Error: ${counted(count)} at ${path} would be deleted${how}, and there is no terminal to confirm this; add -yes`,
    );
  }
  const answer = await terminal.ask(`Delete ${counted(count)} at ${path}${how}? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new Complaint('doozer: nothing was deleted');
}

/**
 * Deletes the files in as few transactions as possible. Returns the paths that were skipped because
 * they changed.
 */
async function deleteAll(
  { note, terminal }: VerbContext,
  client: Client,
  seen: readonly Seen[],
): Promise<string[]> {
  const size = limits.transactionOperationsMax;
  const changed: string[] = [];
  let done = 0;
  try {
    await showing(terminal, async (show) => {
      for (; done < seen.length; done += size) {
        changed.push(...(await deletePart(client, seen.slice(done, done + size))));
        show(() => `${done} of ${seen.length} files deleted`);
      }
    });
  } catch (error) {
    if (done > 0)
      note(`doozer: ${done} of ${counted(seen.length)} were deleted before this error:`);
    throw error;
  }
  return changed;
}

async function deletePart(client: Client, part: readonly Seen[]): Promise<string[]> {
  const { del } = await import('../../client/connect/index.ts');
  const changed: string[] = [];
  let left = part;
  while (left.length > 0) {
    try {
      await client.transact({
        ifTrue: left.map(({ path, revision }) => del(path, { guard: revision })),
      });
      break;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_REV_MISMATCH') throw error;
      const newer = await newerOf(client, left);
      if (newer.size === 0) throw error;
      changed.push(...newer);
      left = left.filter(({ path }) => !newer.has(path));
    }
  }
  return changed;
}

async function newerOf(client: Client, files: readonly Seen[]): Promise<ReadonlySet<string>> {
  const newer = new Set<string>();
  for (const { path, revision } of files) {
    const now = await client.stat(path);
    if (now?.kind === 'file' && now.revision > revision) newer.add(path);
  }
  return newer;
}
