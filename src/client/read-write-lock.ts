// Readers and writers queue in two directories. Entries are named by revision, so their order is
// the same across both. A reader waits for all earlier writers, and a writer for all earlier entries.
import { type LockOptions, releaseOnError } from './lock.ts';
import { type Blocker, type Lock, type QueueClient, QueueEntry, untilDeleted } from './queue.ts';
import { childPath, findPredecessor, readQueueHead } from './queue-search.ts';
import type { CallOptions } from './types.ts';

/** Implements `Namespace.readLock` and `Namespace.writeLock`. */
export async function acquireReadWriteLock(
  client: QueueClient,
  directory: string,
  mode: 'read' | 'write',
  options: LockOptions,
): Promise<Lock> {
  const own = childPath(directory, mode);
  const entry = await QueueEntry.join(client, own, options, options.signal);
  const name = entry.path.slice(own.length + 1);

  async function findBlocker(bounds: CallOptions): Promise<Blocker | null | 'missing'> {
    for (const kind of mode === 'read' ? ['write'] : ['write', 'read']) {
      const queue = childPath(directory, kind);
      const position = childPath(queue, name);
      // L4: only this linearizable read may conclude that there is no earlier entry.
      const { at, files } = await readQueueHead(client, queue, bounds);
      const [first] = files;
      if (first === undefined || first.path >= position) continue;
      const last = (await findPredecessor(client, position, bounds)) ?? { path: first.path, at };
      return untilDeleted(last);
    }
    const { file } = await client.read(entry.path, bounds);
    return file?.created === entry.token ? null : 'missing';
  }

  await releaseOnError(entry, entry.waitWhile(findBlocker, options.signal));
  return entry;
}
