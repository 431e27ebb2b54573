// Lists the files that an operation works on.
import { ClusterError, formatCount, limits, type ProgressReporter } from '../../base/index.ts';
import type { Client, WalkedFile } from '../../client/index.ts';
import { OperationError } from '../errors.ts';

export type ListedFile = {
  readonly path: string;
  readonly revision: number;
  readonly lease?: number;
};

/**
 * How many times in a row a listing may fail because its revision was compacted before it returned
 * a file.
 */
const attemptsMax = 5;

export const formatFileCount = (count: number): string => formatCount(count, 'file');

/** Returns the text with which the paths below `directory` begin. */
export const directoryPrefix = (directory: string): string =>
  directory === '/' ? '/' : `${directory}/`;

/** Returns true for the files in which the cluster stores its own metadata. */
export const isClusterPath = (path: string): boolean => /^\/ctl(\/|$)/.test(path);

/** @throws OperationError if `path` is in /ctl, whose files must be changed one at a time. */
export function rejectClusterPath(path: string): void {
  if (!isClusterPath(path)) return;
  throw new OperationError(
    `${path} is managed by the cluster; change its files one by one, with put or rm`,
  );
}

/** Yields the files whose path starts with `prefix`. Those in /ctl are omitted unless it is there. */
export async function* walkPrefix(
  client: Client,
  prefix: string,
  options: { readonly revision?: number; readonly after?: string | undefined } = {},
): AsyncGenerator<WalkedFile> {
  const skipsCluster = !isClusterPath(prefix);
  for await (const file of client.walk(`${prefix}**`, options)) {
    if (!(skipsCluster && isClusterPath(file.path))) yield file;
  }
}

/**
 * Like `walkPrefix`, but resumes at a later revision if the listing's own is compacted. That is
 * safe for a caller that checks the revision of each file when it changes it.
 */
export const walkPrefixResuming = (client: Client, prefix: string): AsyncGenerator<WalkedFile> =>
  walkResuming((after) => walkPrefix(client, prefix, { after }));

/** Like `walkPrefixResuming`, for any listing that can start after a path. */
export async function* walkResuming(
  walk: (after: string | undefined) => AsyncIterable<WalkedFile>,
): AsyncGenerator<WalkedFile> {
  let after: string | undefined;
  for (let attempts = 1; ; attempts++) {
    try {
      for await (const file of walk(after)) {
        after = file.path;
        attempts = 0;
        yield file;
      }
      return;
    } catch (error) {
      const isLost = error instanceof ClusterError && error.code === 'ERR_COMPACTED';
      if (!isLost || attempts >= attemptsMax) throw error;
    }
  }
}

/** Collects the files without their values, so that those can be garbage-collected. */
export async function collectFiles(
  files: AsyncIterable<ListedFile>,
  show?: ProgressReporter,
): Promise<ListedFile[]> {
  const listed: ListedFile[] = [];
  for await (const { lease = 0, path, revision } of files) {
    listed.push({ path, revision, lease });
    show?.(() => `${listed.length} files found`);
    if (listed.length <= limits.recursiveDeleteFilesMax) continue;
    throw new OperationError(
      `there are more than ${limits.recursiveDeleteFilesMax} files; give the subdirectories one at a time`,
    );
  }
  return listed;
}

/** Lists the files at and below `path`. */
export async function listFiles(
  client: Client,
  path: string,
  show?: ProgressReporter,
): Promise<ListedFile[]> {
  const top = await client.stat(path);
  if (top === null) return [];
  if (top.kind === 'file') return [{ path, revision: top.revision, lease: top.lease }];
  return collectFiles(walkPrefixResuming(client, directoryPrefix(path)), show);
}

export const obstacleError = (path: string, advice: string): OperationError =>
  new OperationError(
    `the file ${path} is in the way, because a path cannot be both a file and a directory; ${advice}`,
  );
