// A semaphore is a queue whose first `permits` entries are the holders. Only the first waiter watches
// the holders. Every other waiter watches its predecessor, which rewrites its own file once it holds
// a permit. A release therefore wakes two waiters, however long the queue is.
import { limits } from '../base/index.ts';
import { checkInteger } from './arguments.ts';
import { type LockOptions, releaseOnError } from './lock.ts';
import { type Blocker, isDeletion, type Lock, type QueueClient, QueueEntry } from './queue.ts';
import { childPath, findPredecessor, isEntry, type QueueFile } from './queue-search.ts';
import { put } from './transaction.ts';
import type { CallOptions } from './types.ts';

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
  const entry = await QueueEntry.join(client, directory, options, options.signal);
  const glob = childPath(directory, '*');
  let hasSuccessor = false;

  async function findBlocker(bounds: CallOptions): Promise<Blocker | null | 'missing'> {
    for (;;) {
      const { at, files } = await readEntries(client, glob, permits + 1, bounds);
      const position = files.findIndex(({ path }) => path >= entry.path);
      if (position === permits) return { glob, at, isRelevant: isDeletion };
      if (position >= 0) {
        hasSuccessor = position < files.length - 1;
        return files[position]?.created === entry.token ? null : 'missing';
      }
      const firstWaiter = files[permits];
      if (firstWaiter === undefined) return 'missing';
      const predecessor = await findPredecessor(client, entry.path, bounds);
      // Otherwise all waiters before this one have left since the first read.
      if (predecessor !== null && predecessor.path >= firstWaiter.path)
        return { glob: predecessor.path, at, isRelevant: () => true };
    }
  }

  await releaseOnError(entry, entry.waitWhile(findBlocker, options.signal));
  if (hasSuccessor) {
    const { guard, lease, path } = entry;
    const notify = async () =>
      client.transact({ compares: [guard], ifTrue: [put(path, options.body ?? '', { lease })] });
    client.cleanups.run(Symbol(path), notify).catch(() => undefined);
  }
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
    const files = listed.filter(isEntry).slice(0, count);
    // Otherwise unrelated files took the place of entries.
    if (files.length === count || listed.length < limit) return { at: listing.at ?? 0, files };
  }
}
