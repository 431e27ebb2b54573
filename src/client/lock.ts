import { type Lock, type PlaceOptions, type QueueClient, QueueEntry } from './queue.ts';
import { headOf } from './queue-search.ts';

/** How a lock is taken, and what ends the wait for it. */
export type LockOptions = PlaceOptions & {
  /** Ends the wait, with ERR_CANCELLED, once the file in the queue is deleted. */
  readonly signal?: AbortSignal;
  /** Ends it after this time, with ERR_TIMEOUT. Default: it waits as long as it takes. */
  readonly timeoutMs?: number;
};

/** The lock at `folder`, waited for. One that is not had leaves no file. */
export async function lock(
  client: QueueClient,
  folder: string,
  options: LockOptions,
): Promise<QueueEntry> {
  const entry = await QueueEntry.join(client, folder, options, options.signal);
  await orRelease(entry, entry.first(options.signal));
  return entry;
}

/** The lock at `folder`, or `null` when somebody has it or waits for it. */
export async function tryLock(
  client: QueueClient,
  folder: string,
  options: LockOptions,
): Promise<Lock | null> {
  const { signal } = options;
  // Looking disturbs nobody; the next client would wait for an entry in the queue.
  const { files } = await headOf(client, folder, signal ? { signal } : {});
  if (files.length > 0) return null;
  const entry = await QueueEntry.join(client, folder, options, signal);
  if (await orRelease(entry, entry.isFirst(signal))) return entry;
  await entry.release();
  return null;
}

/** What `waiting` comes to; when that is an error, after the entry was released. */
async function orRelease<T>(entry: QueueEntry, waiting: Promise<T>): Promise<T> {
  try {
    return await waiting;
  } catch (error) {
    // If this fails, it is retried in the background.
    await entry.release().catch(() => undefined);
    throw error;
  }
}
