import { ClusterError, truncateForMessage } from '../../base/index.ts';
import { forwardAbort } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { EventOptions } from '../common/index.ts';
import { warn } from '../common/index.ts';
import { checkWhileWaiting } from './awaiting-frame.ts';
import type { Holder } from './holders.ts';
import { QueueEntry } from './queue.ts';

/** How long a call under `withLock` waits for the same lock before it is checked for a deadlock. */
const deadlockCheckMs = 3000;

type LockWait = EventOptions & {
  /** The absolute directory of the lock. */
  readonly path: string;
  readonly callers: readonly Holder[];
};

/**
 * Calls `acquire`, which waits for a lock. If `withLock` on the same path started the caller and keeps the
 * lock for long, this warns.
 *
 * @throws ERR_BAD_ARGUMENT if the function of that `withLock` also awaits the caller.
 */
export async function detectDeadlock<T>(
  clock: Clock,
  { callers, path, signal }: LockWait,
  acquire: (bounds: EventOptions) => Promise<T>,
): Promise<T> {
  const outer = callers.find(
    ({ entry }) => QueueEntry.getDirectory(entry) === path && !entry.isLost,
  );
  if (outer === undefined) return acquire({});
  const name = truncateForMessage(path);
  const cancel = new AbortController();
  if (signal) forwardAbort(cancel, signal);
  let isDeadlocked = false;
  const check = (): void => {
    if (outer.entry.isLost || cancel.signal.aborted) return;
    isDeadlocked = outer.frame?.awaitsCaller() === true;
    if (isDeadlocked) cancel.abort();
    else
      warn(
        `A call that was started inside withLock() on "${name}" has waited ${deadlockCheckMs} ms for the same lock; locks are not reentrant, so this is a deadlock if the function of withLock() waits for that call`,
      );
  };
  try {
    const waiting = acquire({ signal: cancel.signal });
    return await checkWhileWaiting(clock, waiting, deadlockCheckMs, check);
  } catch (error) {
    if (!isDeadlocked) throw error;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot get the lock "${name}" inside withLock() on the same path: locks are not reentrant; use the outer lock, or acquire this one after withLock() has finished`,
    );
  } finally {
    // Removes the listener from `signal`.
    cancel.abort();
  }
}
