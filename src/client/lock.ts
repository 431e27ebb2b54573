import { type Lock, type PlaceOptions, type QueueClient, QueueEntry } from './queue.ts';
import { readQueueHead } from './queue-search.ts';

/** The options of `Client.lock` and `Client.tryLock`. */
export type LockOptions = PlaceOptions & {
  /**
   * Cancels the wait. The call fails with ERR_CANCELLED once its file in the queue has been
   * deleted.
   */
  readonly signal?: AbortSignal;
  /** Fails with ERR_TIMEOUT after this time. By default the call waits indefinitely. */
  readonly timeoutMs?: number;
};

/** Implements `Client.lock`. A failed attempt leaves no file behind. */
export async function acquireLock(
  client: QueueClient,
  directory: string,
  options: LockOptions,
): Promise<QueueEntry> {
  const entry = await QueueEntry.join(client, directory, options, options.signal);
  await releaseOnError(entry, entry.waitUntilFirst(options.signal));
  return entry;
}

/** Implements `Client.tryLock`. */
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

/** Awaits `waiting`. If it fails, releases the entry before rethrowing. */
async function releaseOnError<T>(entry: QueueEntry, waiting: Promise<T>): Promise<T> {
  try {
    return await waiting;
  } catch (error) {
    // If this fails, it is retried in the background.
    await entry.release().catch(() => undefined);
    throw error;
  }
}
