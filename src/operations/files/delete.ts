// Deletes listed files, each only if it is unchanged.

import { ClusterError, limits } from '../../base/index.ts';
import { type Client, del } from '../../client/index.ts';
import { throwWithUnknownEffect } from '../errors.ts';
import { directoryPrefix, formatFileCount, type ListedFile, walkPrefix } from './listing.ts';
import type { BulkOperation } from './steps.ts';

/** `changed` lists the remaining files that already existed at revision `startedAt`. */
export async function findRemaining(client: Client, path: string, startedAt: number) {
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

/**
 * Deletes the files in as few transactions as possible. Returns the paths that were skipped because
 * they changed.
 */
export async function deleteListed(
  client: Client,
  listed: readonly ListedFile[],
  { notify, show }: Pick<BulkOperation, 'notify' | 'show'> = {},
): Promise<string[]> {
  const size = limits.transactionOperationsMax;
  const changed: string[] = [];
  let done = 0;
  try {
    for (; done < listed.length; done += size) {
      changed.push(...(await deleteBatch(client, listed.slice(done, done + size))));
      show?.(() => `${done} of ${listed.length} files deleted`);
    }
  } catch (error) {
    if (done === 0) throw error;
    notify?.(` ${done} of ${formatFileCount(listed.length)} were deleted before this error:`);
    throwWithUnknownEffect(error);
  }
  return changed;
}

/** Finds the changed files with `stat` instead of by halving, so that the others are still deleted atomically. */
async function deleteBatch(client: Client, batch: readonly ListedFile[]): Promise<string[]> {
  const changed: string[] = [];
  let left = batch;
  while (left.length > 0) {
    try {
      await client.transact({
        ifTrue: left.map(({ path, revision }) => del(path, { unchangedSince: revision })),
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
