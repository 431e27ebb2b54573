import { type EntryPlacement, locksDirectory } from './entry.ts';
import { shareDirectoryName } from './share.ts';

export type QueueEntry = EntryPlacement & { readonly path: string };

/** The entries of one lock, in no particular order. */
export class LockQueue<Entry extends QueueEntry> {
  readonly id: string;
  readonly entries: Entry[] = [];
  first: Entry;
  /** False if the files may be an ordinary sequence, such as a queue of jobs. */
  isInUse = false;
  /** The oldest entry of the locks below this one, for which an etcd client waits too. */
  nestedToken = Number.POSITIVE_INFINITY;
  #firstWriterToken = Number.POSITIVE_INFINITY;

  constructor(id: string, first: Entry) {
    this.id = id;
    this.first = first;
  }

  add(entry: Entry): void {
    this.entries.push(entry);
    this.isInUse ||= entry.hasOwner || entry.path.startsWith(`${locksDirectory}/`);
    if (entry.token < this.first.token) this.first = entry;
    if (entry.mode !== 'read')
      this.#firstWriterToken = Math.min(this.#firstWriterToken, entry.token);
  }

  /** The first entry holds the lock, and so do permits and every reader ahead of all writers. */
  isHeldBy(entry: Entry): boolean {
    if (entry.token > this.nestedToken) return false;
    return entry === this.first || entry.token < this.#firstWriterToken || entry.hasPermit;
  }
}

/** Adds an entry to the queue of its lock, in a map by id. */
export function addToQueue<Entry extends QueueEntry>(
  queues: Map<string, LockQueue<Entry>>,
  entry: Entry,
): void {
  // A plain lock, a read-write lock and a shared job on one path are independent.
  const suffix = entry.kind === 'share' ? `/${shareDirectoryName}` : entry.mode && '/*';
  const id = entry.lock + (suffix ?? '');
  const queue = queues.get(id) ?? new LockQueue(id, entry);
  queues.set(id, queue);
  queue.add(entry);
}

/** Call with the first entry of each queue, after all entries were added. */
export function blockEnclosingLocks<Entry extends QueueEntry>(
  queues: ReadonlyMap<string, LockQueue<Entry>>,
  { kind, lock, token }: Entry,
): void {
  if (kind !== 'etcd') return;
  for (let end = lock.lastIndexOf('/'); end > 0; end = lock.lastIndexOf('/', end - 1)) {
    const enclosing = queues.get(lock.slice(0, end));
    if (enclosing !== undefined) enclosing.nestedToken = Math.min(enclosing.nestedToken, token);
  }
}
