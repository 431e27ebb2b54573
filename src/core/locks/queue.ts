import { type EntryPlacement, locksDirectory } from './entry.ts';

export type QueueEntry = EntryPlacement & { readonly path: string };

/** The entries of one lock, in no particular order. */
export class LockQueue<Entry extends QueueEntry> {
  readonly id: string;
  readonly entries: Entry[] = [];
  first: Entry;
  /** False if the files may be an ordinary sequence, such as a queue of jobs. */
  isInUse = false;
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
    return entry === this.first || entry.token < this.#firstWriterToken || entry.hasPermit;
  }
}

/** Adds an entry to the queue of its lock, in a map by id. */
export function addToQueue<Entry extends QueueEntry>(
  queues: Map<string, LockQueue<Entry>>,
  entry: Entry,
): void {
  // A plain lock and a read-write lock on one path are independent.
  const id = entry.mode === null ? entry.lock : `${entry.lock}/*`;
  const queue = queues.get(id) ?? new LockQueue(id, entry);
  queues.set(id, queue);
  queue.add(entry);
}
