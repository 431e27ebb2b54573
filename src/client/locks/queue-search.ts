// Finds entries in the queue of a lock or election with a few small reads, however long the queue is.
import { ClusterError, isExpiry, noLease, truncateForMessage } from '../../base/index.ts';
import { compileGlob, pathSyntaxHint } from '../../core/paths/index.ts';
import type { CallOptions, ListOptions, ReadOptions } from '../common/index.ts';
import { adviseEncoding } from '../common/index.ts';
import type { PathPrefix } from '../data/index.ts';
import { type FileContent, WalkedFile } from '../data/index.ts';
import type { Listing, Requests } from '../transport/index.ts';

/** A file in a queue's directory. */
export type QueueFile = FileContent & { readonly path: string };

/** The first files that match a glob, at revision `at`. `more` is true if others follow. */
export type QueuePage = {
  readonly at: number;
  readonly files: readonly QueueFile[];
  readonly more: boolean;
};

export type QueueReader = {
  readonly firstPage: (glob: string, options: CallOptions) => Promise<QueuePage>;
  readonly walk: (glob: string, options: ListOptions) => Listing<QueueFile>;
};

/** An entry that existed at revision `at`. */
export type SeenEntry = { readonly path: string; readonly seenAtRevision: number };

/** Enough for all entries whose names differ only in the last digit. */
const pageSize = 10;
/** `createNumbered` names an entry by its revision, in this many digits. Other files are ignored. */
const nameDigits = 16;
const sequenceName = /\/[0-9]{16}$/;

export const isQueueEntry = ({ path }: QueueFile): boolean => sequenceName.test(path);

/** Returns false for a data file, as from `createNumbered`. Every client queues with a lease. */
export const hasOwner = ({ lease }: FileContent): boolean => lease !== noLease && !isExpiry(lease);

/** @throws ERR_BAD_ARGUMENT if no client will release one of the entries that a caller would wait for. */
export function checkOwners(entries: readonly QueueFile[]): void {
  const { path } = entries.find((entry) => !hasOwner(entry)) ?? {};
  if (path === undefined) return;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot wait for "${path}": it is a numbered file without a lease, so it will never be released; give the lock a directory of its own, or delete the file if it is unused`,
  );
}

/** Reads the first few matches of `glob`, linearizably. */
export async function readFirstPage(
  requests: Requests,
  prefix: PathPrefix,
  glob: string,
  options: CallOptions,
): Promise<QueuePage> {
  const request = {
    kind: 'walk',
    glob: prefix.prepend(glob),
    offset: 0,
    limit: pageSize,
    after: null,
  } as const;
  for (let read: ReadOptions = options; ;) {
    const { at, files, more } = await requests.read(`Cannot walk "${glob}"`, request, read);
    read = { ...options, revision: at };
    // A busy node may end a page before it has found anything, which says nothing about the queue.
    if (files.length > 0 || !more)
      return { at, files: files.map((file) => new WalkedFile(prefix.strip(file))), more };
  }
}

/**
 * Returns the path of `name` in the directory, or the prefix of such paths for an empty name.
 * @throws ERR_BAD_PATH.
 */
export function childPath(directory: string, name: string): string {
  if (directory === '/' || directory === '') return `/${name}`;
  if (compileGlob(directory) !== null) return `${directory}/${name}`;
  throw new ClusterError(
    'ERR_BAD_PATH',
    adviseEncoding(
      `"${truncateForMessage(directory)}" is not a valid directory path: ${pathSyntaxHint}`,
    ),
  );
}

/**
 * Returns the first entries of a queue: at least one, unless the queue is empty. They exist at `at`
 * or later.
 */
export async function readQueueHead(
  reader: QueueReader,
  directory: string,
  options: CallOptions,
): Promise<QueuePage> {
  const glob = childPath(directory, '*');
  const { at, files, more } = await reader.firstPage(glob, options);
  const entries = files.filter(isQueueEntry);
  if (entries.length > 0 || !more) return { at, files: entries, more };
  // Unrelated files fill the first page.
  for await (const file of reader.walk(glob, options)) {
    if (isQueueEntry(file)) return { at, files: [file], more: true };
  }
  return { at, files: [], more: false };
}

/**
 * The closest entry before the one at `path`, or `null` if there is none.
 *
 * A walk cannot go backwards, but a node seeks to the literal prefix of a glob. So the search drops digits from the
 * end of the name until an earlier entry matches. Its cost depends on the distance between the two revisions
 * (logarithmically), not on the length of the queue. The reads need no common revision, because new entries only
 * ever join at the end.
 */
export async function findPredecessor(
  reader: QueueReader,
  path: string,
  options: CallOptions,
): Promise<SeenEntry | null> {
  /** The last entry before `path` that starts with `prefix` and a digit up to `highest`. */
  async function findLastWithPrefix(prefix: string, highest: number): Promise<SeenEntry | null> {
    const { at: seenAtRevision, files, more } = await reader.firstPage(`${prefix}*`, options);
    const earlier = files.filter((file) => file.path < path);
    if (!more || earlier.length < files.length || prefix.length === path.length) {
      const last = earlier.filter(isQueueEntry).at(-1);
      if (last === undefined) return null;
      checkOwners([last]);
      return { path: last.path, seenAtRevision };
    }
    for (let digit = highest; digit >= 0; digit--) {
      const found = await findLastWithPrefix(`${prefix}${digit}`, 9);
      if (found !== null) return found;
    }
    return null;
  }

  for (let end = path.length - 1; end >= path.length - nameDigits; end--) {
    const digit = Number(path[end]);
    const found = digit > 0 ? await findLastWithPrefix(path.slice(0, end), digit - 1) : null;
    if (found !== null) return found;
  }
  return null;
}
