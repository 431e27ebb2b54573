// A client of the HTTP API holds a lock as one leased file, at the path where a queue has its
// directory. The tree allows only one of the two, so joining the queue fails while that lock is held.
import { ClusterError, noLease } from '../../base/index.ts';
import { type PlaceOptions, type QueueClient, QueueEntry, waitForEvent } from './queue.ts';
import type { QueueBounds } from './queue-timeout.ts';

type JoinOptions = PlaceOptions & QueueBounds;
type FileLock = { readonly path: string; readonly seenAtRevision: number };

/** The file may be gone before it is read. It may also be out of sight, above the client's namespace. */
const missesMax = 8;

/** Joins the queue at `directory`, after waiting for any leased file that is in its place. */
export async function joinQueue(
  client: QueueClient,
  directory: string,
  options: JoinOptions,
): Promise<QueueEntry> {
  const { onBlocked, signal } = options;
  for (;;) {
    const joined = await tryJoinQueue(client, directory, options);
    if (joined instanceof QueueEntry) return joined;
    onBlocked?.();
    const from = joined.seenAtRevision + 1;
    // A write may also take the file off its lease.
    await waitForEvent(client, joined.path, { from, ...(signal && { signal }) }, () => true);
    if (signal?.aborted !== true) continue;
    const message = `Cannot wait for "${directory}": cancelled`;
    throw new ClusterError('ERR_CANCELLED', message, { cause: signal.reason, effect: 'none' });
  }
}

/**
 * Joins the queue at `directory`, or returns the leased file that is in its place.
 *
 * @throws ERR_NOT_DIRECTORY for a file without a lease.
 */
export async function tryJoinQueue(
  client: QueueClient,
  directory: string,
  options: JoinOptions,
): Promise<QueueEntry | FileLock> {
  for (let missCount = 0; ; missCount++) {
    try {
      return await QueueEntry.join(client, directory, options, options.signal);
    } catch (error) {
      if (!hasCode(error, 'ERR_NOT_DIRECTORY') || missCount === missesMax) throw error;
      const found = await findFileLock(client, directory, options);
      if (found !== null) return found;
    }
  }
}

/** Returns the leased file at or above `directory`, or `null` if this client sees no file there. */
async function findFileLock(
  client: QueueClient,
  directory: string,
  { signal }: JoinOptions,
): Promise<FileLock | null> {
  for (let path = directory; path.length > 1; path = path.slice(0, path.lastIndexOf('/'))) {
    try {
      const { at, file } = await client.read(path, signal ? { signal } : {});
      if (file === null) continue;
      if (file.lease !== noLease) return { path, seenAtRevision: at };
    } catch (error) {
      if (hasCode(error, 'ERR_IS_DIRECTORY') || hasCode(error, 'ERR_ACCESS_DENIED')) return null;
      throw error;
    }
    throw new ClusterError(
      'ERR_NOT_DIRECTORY',
      `Cannot join the queue "${directory}": "${path}" is a file without a lease, so it will never be released; choose another path, or delete the file if it is unused`,
    );
  }
  return null;
}

const hasCode = (error: unknown, code: ClusterError['code']): boolean =>
  error instanceof ClusterError && error.code === code;
