import { ClusterError, limits, rethrowAsPartial } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';
import { captureOptions, checkInteger, copyBody, lockRules } from '../common/index.ts';
import type { Event } from '../data/index.ts';
import { put } from '../data/index.ts';
import { joinQueue, tryJoinQueue } from './file-lock.ts';
import {
  blockUntilDeleted,
  isDeletion,
  type Lock,
  type PlaceOptions,
  type QueueBlocker,
  type QueueClient,
  QueueEntry,
} from './queue.ts';
import {
  checkOwners,
  childPath,
  findPredecessor,
  isQueueEntry,
  type QueueFile,
  readQueueHead,
} from './queue-search.ts';
import type { QueueBounds } from './queue-timeout.ts';

/** The options of `Namespace.lock` and `Namespace.tryLock`. */
export type LockOptions = PlaceOptions & {
  /**
   * Cancels the wait. The call fails with ERR_CANCELLED once it has tried to delete its file in the
   * queue.
   */
  readonly signal?: AbortSignal;
  /**
   * Fails with ERR_TIMEOUT after this time; the error's `isHeld` tells a holder from an outage. By
   * default the call waits indefinitely.
   */
  readonly timeoutMs?: number;
};

/** Implements `Namespace.lock`. A failed attempt leaves no file behind. */
export async function acquireLock(
  client: QueueClient,
  directory: string,
  options: LockOptions & Pick<QueueBounds, 'onBlocked'>,
): Promise<QueueEntry> {
  const entry = await joinQueue(client, directory, options);
  await releaseOnError(entry, entry.waitUntilFirst(options.signal));
  return entry;
}

/** Implements `Namespace.tryLock`. */
export async function tryLock(
  client: QueueClient,
  directory: string,
  options: LockOptions,
): Promise<Lock | null> {
  const { signal } = options;
  // Read first, because joining the queue would make the next client wait for this entry.
  const { files } = await readQueueHead(client, directory, signal ? { signal } : {});
  checkOwners(files);
  if (files.length > 0) return null;
  const entry = await tryJoinQueue(client, directory, options);
  if (!(entry instanceof QueueEntry)) return null;
  if (await releaseOnError(entry, entry.isFirst(signal))) return entry;
  await entry[Symbol.asyncDispose]();
  return null;
}

/** Implements `Namespace.withLock`. */
export async function runWithLock<T>(
  lock: QueueEntry,
  work: (lock: Lock) => T | PromiseLike<T>,
): Promise<T> {
  try {
    const result = await work(lock);
    if (!QueueEntry.wasLost(lock)) return result;
    const message = `The lock "${lock.path}" was lost before the function finished, so another holder may have run at the same time`;
    throw new ClusterError('ERR_LOCK_LOST', message, {
      cause: lock.lost.reason,
      effect: 'unknown',
    });
  } catch (error) {
    return rethrowAsPartial(error);
  } finally {
    await lock[Symbol.asyncDispose]();
  }
}

/** Awaits `waiting`. If it fails, releases the entry before rethrowing. */
export async function releaseOnError<T>(entry: QueueEntry, waiting: Promise<T>): Promise<T> {
  try {
    return await waiting;
  } catch (error) {
    await entry[Symbol.asyncDispose]();
    throw error;
  }
}

// Readers and writers queue in two directories. Entries are named by revision, so their order is
// the same across both. A reader waits for all earlier writers, and a writer for all earlier entries.

/** Implements `Namespace.readLock` and `Namespace.writeLock`. */
export async function acquireReadWriteLock(
  client: QueueClient,
  directory: string,
  mode: 'read' | 'write',
  options: LockOptions,
): Promise<Lock> {
  const own = childPath(directory, mode);
  const entry = await joinQueue(client, own, options);
  const name = entry.path.slice(own.length + 1);

  async function findBlocker(bounds: CallOptions): Promise<QueueBlocker | null | 'missing'> {
    for (const kind of mode === 'read' ? ['write'] : ['write', 'read']) {
      const queue = childPath(directory, kind);
      const position = childPath(queue, name);
      // L4: only this linearizable read may conclude that there is no earlier entry.
      const { at: seenAtRevision, files } = await readQueueHead(client, queue, bounds);
      const [first] = files;
      if (first === undefined || first.path >= position) continue;
      checkOwners([first]);
      const last = (await findPredecessor(client, position, bounds)) ?? {
        path: first.path,
        seenAtRevision,
      };
      return blockUntilDeleted(last);
    }
    const { file } = await client.read(entry.path, bounds);
    return file?.created === entry.token ? null : 'missing';
  }

  await releaseOnError(entry, entry.waitWhileBlocked(findBlocker, options.signal));
  return entry;
}

// A semaphore is a queue whose first `permits` entries are the holders. A waiter near the head knows
// the entries before it, and counts their deletions. Every other waiter watches its predecessor, which
// rewrites its own file once it holds a permit, so the cost of a release does not grow with the queue.
// That chain breaks if the predecessor uses another number of permits, so those waiters also poll.
// The rewrite also shows `doozer locks` and the web view that an entry other than the first holds a permit.

/** The number of waiters that can count deletions. Each of them receives every release. */
const countingWaitersMax = 32;
const recheckMsMin = 2000;
const recheckMsMax = 60_000;

export function checkPermits(permits: number): void {
  const max = limits.semaphorePermitsMax;
  if (checkInteger(permits, 'number of permits') >= 1 && permits <= max) return;
  throw new RangeError(`The number of permits must be from 1 to ${max}, not ${permits}`);
}

/** Implements `Namespace.semaphore`. */
export async function acquirePermit(
  client: QueueClient,
  directory: string,
  permits: number,
  options: LockOptions,
): Promise<Lock> {
  const entry = await joinQueue(client, directory, options);
  const glob = childPath(directory, '*');
  const headLength = permits + countingWaitersMax;
  let recheckMs = recheckMsMin / 2;

  /** Rewrites the entry. The permit is valid without that, so a failure does not fail the call. */
  async function announcePermit(bounds: CallOptions): Promise<void> {
    const { guard, lease, path } = entry;
    const rewrite = async (callOptions?: CallOptions) =>
      client.transact(
        { compares: [guard], ifTrue: [put(path, options.body ?? '', { lease })] },
        callOptions,
      );
    await client.cleanups
      .runWithBackgroundRetries(Symbol(path), () => rewrite(bounds), rewrite)
      .catch(() => undefined);
  }

  async function findBlocker(bounds: CallOptions): Promise<QueueBlocker | null | 'missing'> {
    for (;;) {
      const { at: afterRevision, files } = await readEntries(client, glob, headLength, bounds);
      const position = files.findIndex(({ path }) => path >= entry.path);
      checkOwners(position < 0 ? files : files.slice(0, position));
      if (position >= permits) {
        const earlier = new Set(files.slice(0, position).map(({ path }) => path));
        const isRelevant = (event: Event): boolean =>
          isDeletion(event) && earlier.delete(event.path) && earlier.size < permits;
        return { glob, afterRevision, isRelevant };
      }
      if (position >= 0) {
        if (files[position]?.created !== entry.token) return 'missing';
        if (files.length > 1) await announcePermit(bounds);
        return null;
      }
      const lastOfHead = files[headLength - 1];
      if (lastOfHead === undefined) return 'missing';
      const predecessor = await findPredecessor(client, entry.path, bounds);
      // This entry has moved into the head since the first read.
      if (predecessor === null || predecessor.path < lastOfHead.path) continue;
      recheckMs = Math.min(recheckMs * 2, recheckMsMax);
      return { glob: predecessor.path, afterRevision, isRelevant: () => true, recheckMs };
    }
  }

  await releaseOnError(entry, entry.waitWhileBlocked(findBlocker, options.signal));
  return entry;
}

/** Reads the first `count` entries, linearizably and at one revision. */
async function readEntries(
  client: QueueClient,
  glob: string,
  count: number,
  bounds: CallOptions,
): Promise<{ readonly at: number; readonly files: readonly QueueFile[] }> {
  for (let limit = count; ; limit *= 2) {
    const listing = client.walk(glob, { ...bounds, limit });
    const listed = await listing.toArray();
    const files = listed.filter(isQueueEntry).slice(0, count);
    // Otherwise unrelated files took the place of entries.
    if (files.length === count || listed.length < limit) return { at: listing.at ?? 0, files };
  }
}

/**
 * Validates and copies the options of a lock. The body is copied too, because it is written only
 * after the lease is granted.
 */
export function captureLockOptions(options: LockOptions): LockOptions {
  const captured = captureOptions(options, lockRules);
  return captured.body === undefined ? captured : { ...captured, body: copyBody(captured.body) };
}
