// A semaphore is a queue whose first `permits` entries are the holders. A waiter near the head knows
// the entries before it, and counts their deletions. Every other waiter watches its predecessor, which
// rewrites its own file once it holds a permit, so the cost of a release does not grow with the queue.
// That chain breaks if the predecessor uses another number of permits, so those waiters also poll.
import { limits } from '../base/index.ts';
import { checkInteger } from './arguments.ts';
import type { Event } from './bodies.ts';
import { type LockOptions, releaseOnError } from './lock.ts';
import { type Blocker, isDeletion, type Lock, type QueueClient, QueueEntry } from './queue.ts';
import { childPath, findPredecessor, isEntry, type QueueFile } from './queue-search.ts';
import { put } from './transaction.ts';
import type { CallOptions } from './types.ts';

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
  const entry = await QueueEntry.join(client, directory, options, options.signal);
  const glob = childPath(directory, '*');
  const headLength = permits + countingWaitersMax;
  let hasSuccessor = false;
  let recheckMs = recheckMsMin / 2;

  async function findBlocker(bounds: CallOptions): Promise<Blocker | null | 'missing'> {
    for (;;) {
      const { at, files } = await readEntries(client, glob, headLength, bounds);
      const position = files.findIndex(({ path }) => path >= entry.path);
      if (position >= permits) {
        const earlier = new Set(files.slice(0, position).map(({ path }) => path));
        const isRelevant = (event: Event): boolean =>
          isDeletion(event) && earlier.delete(event.path) && earlier.size < permits;
        return { glob, at, isRelevant };
      }
      if (position >= 0) {
        hasSuccessor = position < files.length - 1;
        return files[position]?.created === entry.token ? null : 'missing';
      }
      const lastOfHead = files[headLength - 1];
      if (lastOfHead === undefined) return 'missing';
      const predecessor = await findPredecessor(client, entry.path, bounds);
      // This entry has moved into the head since the first read.
      if (predecessor === null || predecessor.path < lastOfHead.path) continue;
      recheckMs = Math.min(recheckMs * 2, recheckMsMax);
      return { glob: predecessor.path, at, isRelevant: () => true, recheckMs };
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
