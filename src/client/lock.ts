import { ClusterError } from '../base/index.ts';
import { type Lock, type PlaceOptions, type QueueClient, QueueEntry } from './queue.ts';
import { readQueueHead } from './queue-search.ts';

/** The options of `Namespace.lock` and `Namespace.tryLock`. */
export type LockOptions = PlaceOptions & {
  /**
   * Cancels the wait. The call fails with ERR_CANCELLED once its file in the queue has been
   * deleted.
   */
  readonly signal?: AbortSignal;
  /** Fails with ERR_TIMEOUT after this time. By default the call waits indefinitely. */
  readonly timeoutMs?: number;
};

/** Implements `Namespace.lock`. A failed attempt leaves no file behind. */
export async function acquireLock(
  client: QueueClient,
  directory: string,
  options: LockOptions,
): Promise<QueueEntry> {
  const entry = await QueueEntry.join(client, directory, options, options.signal);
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
  if (files.length > 0) return null;
  const entry = await QueueEntry.join(client, directory, options, signal);
  if (await releaseOnError(entry, entry.isFirst(signal))) return entry;
  await entry.release();
  return null;
}

/** Implements `Namespace.withLock`. */
export async function runWithLock<T>(
  lock: Lock,
  work: (lock: Lock) => T | PromiseLike<T>,
): Promise<T> {
  try {
    const result = await work(lock);
    // Reading `isLost` checks the clock, and aborts `lost` unless `work` released the lock itself.
    if (!lock.isLost || !lock.lost.aborted) return result;
    const message = `The lock "${lock.path}" was lost before the function finished, so another holder may have run at the same time`;
    throw new ClusterError('ERR_LOCK_LOST', message, {
      cause: lock.lost.reason,
      effect: 'unknown',
    });
  } finally {
    // If this fails, it is retried in the background.
    await lock.release().catch(() => undefined);
  }
}

/** Awaits `waiting`. If it fails, releases the entry before rethrowing. */
export async function releaseOnError<T>(entry: QueueEntry, waiting: Promise<T>): Promise<T> {
  try {
    return await waiting;
  } catch (error) {
    // If this fails, it is retried in the background.
    await entry.release().catch(() => undefined);
    throw error;
  }
}
