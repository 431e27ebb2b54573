import { ClusterError, rethrowAsPartial } from '../../base/index.ts';
import { sequencePath } from '../../core/paths/index.ts';
import { forwardAbort, offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { CallOptions, ReadOptions } from '../common/index.ts';
import { bindMethods } from '../common/index.ts';
import type { Created, Event, Reading, WatchOptions } from '../data/index.ts';
import { type Compare, del, type Lease, when } from '../data/index.ts';
import { isRetryable } from '../transport/index.ts';
import type { Enqueued, EnqueueOptions, JoinLimiter } from './enqueuer.ts';
import { LazySignal } from './lazy-signal.ts';
import { HeldLease, mayBeReissued } from './lease.ts';
import {
  checkOwners,
  childPath,
  findPredecessor,
  hasOwner,
  readQueueHead,
  type SeenEntry,
} from './queue-search.ts';
import type { QueueBounds } from './queue-timeout.ts';
import { createEntry, forgetEntry, type QueueEntryClient } from './shared-lease.ts';

/** A running function of the program, which may take further locks. */
export type Caller = {
  /** One of those locks, once an outage, a stall or `close` has aborted its `lost` signal. */
  lostInner?: QueueEntry;
};

/** The client methods that a queue uses. */
export type QueueClient = QueueEntryClient & {
  readonly clock: Clock;
  readonly joinLimiter: JoinLimiter;
  /** Replaces the default time after which an entry watches its own file. */
  readonly ownWatchDelayMs?: number;
  /** Returns the functions from which the current call descends. */
  readonly listCallers: () => readonly Caller[];
  /** See `Outage.waitForEnd`. */
  readonly waitForOutageEnd: (signal: AbortSignal | undefined) => Promise<void>;
  enqueue(prefix: string, options: EnqueueOptions): Promise<Enqueued | null>;
  grant(lengthMs: number, options?: CallOptions): Promise<Lease>;
  /** See `ClientLeases.releaseAndCheckFile`. */
  releaseAndCheckFile(lease: Lease, path: string): Promise<boolean>;
  read(path: string, options?: ReadOptions): Promise<Reading>;
  watch(glob: string, options?: WatchOptions): AsyncIterable<Event>;
  /** Returns the path in the whole tree. */
  toAbsolute(path: string): string;
};

/** The options for a caller's entry in the queue of a lock or election. */
export type PlaceOptions = {
  /**
   * How long the entry lasts after its holder's last keep-alive. Defaults to 10,000 ms. A short
   * lease hands over sooner when the holder dies, but is lost during a leader election of the
   * cluster that takes longer.
   */
  readonly lengthMs?: number;
  /** The body of the entry's file, for example to identify the holder. Empty by default. */
  readonly body?: Uint8Array | string;
  /**
   * An existing lease to attach the file to, instead of a new one. Everything on that lease is then
   * lost together.
   */
  readonly lease?: Lease;
};

/**
 * A distributed lock, held until it is released or lost.
 *
 * At most one client holds the lock at a time, provided that the clocks run at the same rate. But
 * no lock can make its holder stop in time: a process that was paused, or whose write was delayed,
 * may act after another has acquired the lock. So guard every write made under a lock. In the
 * cluster, pass `guard` to the write. Elsewhere, send `token`, and have the receiver
 * compare it with the highest token that it has seen.
 *
 * @see https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html fencing tokens
 * @see https://github.com/etcd-io/etcd/issues/11456 a lock granted on an expired lease
 * @see https://github.com/etcd-io/etcd/issues/11457 a lock without a fencing token
 */
export type Lock = {
  /** The path of the holder's file. */
  readonly path: string;
  /**
   * The fencing token: the revision that created the file. For an exclusive lock, it is higher than
   * that of every previous holder.
   */
  readonly token: number;
  /** The lease of the holder's file. Other files attached to it are deleted when it ends. */
  readonly lease: Lease;
  /**
   * Aborted when the lease is lost or the file is deleted by someone else or can no longer be
   * watched. `release` does not abort it. Under `withLock` and `lead`, `Client.close` aborts it too.
   */
  readonly lost: AbortSignal;
  /**
   * True if `lost` is aborted or the lock is released. After a pause of this process, it reports a loss
   * sooner than `lost` does.
   */
  readonly isLost: boolean;
  /**
   * Holds as long as the lock is held. Pass it as the `guard` of a write, or as a compare of a
   * transaction, in any namespace.
   */
  readonly guard: Compare;
  /**
   * Releases the lock. It deletes only this holder's file, never a later holder's (etcd#22082). It
   * is idempotent, and safe to call on a lost lock.
   *
   * @throws The same errors as `transact`, with an unknown effect: after an outage or a timeout the
   * client keeps retrying in the background until it is closed.
   */
  readonly release: () => Promise<void>;
  /** Supports `await using`, which calls `release` and ignores its errors. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};

/** The reason why an entry must wait. It may end with a relevant event on `glob` after revision `at`. */
export type QueueBlocker = {
  readonly glob: string;
  readonly afterRevision: number;
  readonly isRelevant: (event: Event) => boolean;
  /** Set if it can also end without such an event: the time after which to check again. */
  readonly recheckMs?: number;
  /** Set if only the path of the file is known, so that it may be a data file. */
  readonly isUnread?: true;
};

/** Returns `null` if the entry need not wait, and `missing` if its file no longer exists. */
type FindBlocker = (options: CallOptions) => Promise<QueueBlocker | null | 'missing'>;

export const defaultLengthMs = 10_000;
/** Most locks are released sooner, and then need no watch. It still starts at the lock's revision. */
const watchDelayMs = 100;

/**
 * An entry in a queue: a sequentially named file on a lease. The entry with the lowest name is
 * first.
 *
 * Each entry watches only its predecessor, so a release wakes one waiter rather than all.
 *
 * L4: an entry is first only if a linearizable read, or the write that created the entry, showed
 * that while its lease was guaranteed (etcd#11456). The holder's writes to the file are guarded by
 * its creation revision (etcd#22082).
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_Locks
 */
export class QueueEntry implements Lock {
  readonly path: string;
  readonly token: number;
  readonly lease: Lease;
  readonly #client: QueueClient;
  readonly #directory: string;
  readonly #ownsLease: boolean;
  readonly #callers: readonly Caller[];
  readonly #lostSignal = new LazySignal();
  /** Aborted on loss, or when the file is deleted by its path, to stop watching the file. */
  readonly #ownFileWatchController = new AbortController();
  /** The predecessor that joining reported, until it is used. `null` means that this entry is first. */
  #initialBlocker: QueueBlocker | null | undefined;
  /** False once the file may have been moved off its lease, or is no longer watched. */
  #endsWithLease: boolean;
  /** The deletion of a file that was found to be off its lease after the release had started. */
  #detachedFileDeletion: Promise<void> | undefined;
  /** Starts the watch on the entry's own file. `null` once it has fired. */
  #watchStartTimer: Timer | null;
  #isReleased = false;
  /** Unlike `lost`, this stays false if the holder is only asked to stop. */
  #isGone = false;
  #hasLostLease = false;
  #onBlocked: QueueBounds['onBlocked'];
  /** The release that is under way or has succeeded. */
  #releasePromise: Promise<void> | null = null;

  private constructor(
    client: QueueClient,
    directory: string,
    file: Created,
    lease: Lease,
    ownsLease: boolean,
  ) {
    this.#client = client;
    this.#directory = directory;
    this.path = file.path;
    this.token = file.revision;
    this.lease = lease;
    this.#ownsLease = ownsLease;
    this.#callers = client.listCallers();
    this.#endsWithLease = ownsLease;
    bindMethods(this);
    this.#watchStartTimer = client.clock.after(client.ownWatchDelayMs ?? watchDelayMs, () => {
      this.#watchStartTimer = null;
      void this.#watchOwnFile();
    });
    HeldLease.addLossListener(lease, this.#onLeaseLost);
  }

  /**
   * Joins the end of a queue, with one write if its lease allows that.
   *
   * With separate writes, the signal cancels the grant but not the creation of the file, which has its own timeout. An
   * abandoned write could leave a file that blocks the queue.
   */
  static async join(
    client: QueueClient,
    directory: string,
    options: PlaceOptions & Pick<QueueBounds, 'onBlocked'>,
    signal: AbortSignal | undefined,
  ): Promise<QueueEntry> {
    const entry = await QueueEntry.#create(client, directory, options, signal);
    entry.#onBlocked = options.onBlocked;
    if (entry.#initialBlocker) options.onBlocked?.();
    return entry;
  }

  static #create(
    client: QueueClient,
    directory: string,
    options: PlaceOptions,
    signal: AbortSignal | undefined,
  ): Promise<QueueEntry> {
    const { lengthMs = defaultLengthMs, body = '', lease: given } = options;
    const prefix = childPath(directory, '');
    return client.joinLimiter.run(directory, signal, async () => {
      if (given !== undefined) {
        const file = await createEntry(client, directory, body, given);
        return new QueueEntry(client, directory, file, given, false);
      }
      const enqueued = await client.enqueue(prefix, { body, lengthMs, signal });
      if (enqueued !== null) return QueueEntry.#fromEnqueued(client, directory, prefix, enqueued);
      const lease = await client.grant(lengthMs, signal ? { signal } : {});
      try {
        const file = await client.createNumbered(prefix, body, { lease });
        return new QueueEntry(client, directory, file, lease, true);
      } catch (error) {
        // If the file was created despite the error, revoking the lease deletes it.
        await lease.release().catch(() => undefined);
        throw error;
      }
    });
  }

  static #fromEnqueued(
    client: QueueClient,
    directory: string,
    prefix: string,
    { lease, predecessorRevision, revision }: Enqueued,
  ): QueueEntry {
    const file = { path: sequencePath(prefix, revision), revision };
    const entry = new QueueEntry(client, directory, file, lease, true);
    if (predecessorRevision === 0) entry.#initialBlocker = null;
    else if (predecessorRevision !== null)
      entry.#initialBlocker = {
        ...blockUntilDeleted({
          path: sequencePath(prefix, predecessorRevision),
          seenAtRevision: revision,
        }),
        isUnread: true,
      };
    return entry;
  }

  /** Takes over the entry that any process created at revision `token`, along with its lease. */
  static resume(
    client: QueueClient,
    { path, token }: Pick<Lock, 'path' | 'token'>,
    lease: Lease,
  ): QueueEntry {
    const entry = new QueueEntry(client, toDirectory(path), { path, revision: token }, lease, true);
    // Nothing has verified that the file is attached to this lease.
    entry.#endsWithLease = false;
    return entry;
  }

  get lost(): AbortSignal {
    return this.#lostSignal.signal;
  }

  get isLost(): boolean {
    if (!this.#isReleased && this.lease.isLost) this.#onLeaseLost();
    return this.#isReleased || this.#lostSignal.isAborted;
  }

  get guard(): Compare {
    const guard = when.created(this.path, '=', this.token);
    return Object.assign(guard, { absolutePath: this.#client.toAbsolute(this.path) });
  }

  /** Returns the directory of the entry's queue, in the whole tree. */
  static getDirectory(entry: QueueEntry): string {
    return toDirectory(entry.#client.toAbsolute(entry.path));
  }

  /** Aborts `lost`, but keeps the lock. */
  static askToStop(entry: QueueEntry): void {
    if (entry.#isReleased || entry.#lostSignal.isAborted) return;
    const text = `The lock or leadership "${entry.path}" must be given up: the client is closing`;
    entry.#interruptCallers();
    entry.#abortLost(text);
  }

  /** Releases an entry on a given lease without a request, because its holder has deleted the file. */
  static markDeleted(entry: QueueEntry): void {
    entry.#markReleased();
    entry.#stopWatching();
    entry.#releasePromise = Promise.resolve();
  }

  /** Returns true if the lock was lost with its lease, as in an outage, and not by a deletion of its file. */
  static hasLostLease(entry: QueueEntry): boolean {
    return entry.#hasLostLease;
  }

  /** Unlike `!isLost`, this stays true if the holder is only asked to stop. */
  static isHeld(entry: QueueEntry): boolean {
    return !entry.#isReleased && !QueueEntry.wasLost(entry);
  }

  /** Returns true if the lock ended before its holder released it. */
  static wasLost(entry: QueueEntry): boolean {
    // Reading `isLost` checks the clock.
    return entry.isLost && entry.#isGone;
  }

  /**
   * Resolves when this entry is first.
   *
   * @throws ERR_LOCK_LOST, ERR_CANCELLED, or a permanent read error.
   */
  async waitUntilFirst(signal: AbortSignal | undefined): Promise<void> {
    if (this.#initialBlocker !== null)
      return this.waitWhileBlocked((options) => this.#findPredecessor(options), signal);
    this.#initialBlocker = undefined;
    this.#throwIfLostOrCancelled(signal);
  }

  /** Resolves when `find` finds no blocker. @throws The same errors as `waitUntilFirst`. */
  async waitWhileBlocked(find: FindBlocker, signal: AbortSignal | undefined): Promise<void> {
    const ended = new AbortController();
    const end = (): void => ended.abort();
    const causes = [this.lost, signal];
    for (const cause of causes) onAbort(cause, end);
    try {
      while (true) {
        this.#throwIfLostOrCancelled(signal);
        const blocker = await this.#tryFindBlocker(find, ended.signal);
        if (blocker) this.#onBlocked?.();
        this.#throwIfLostOrCancelled(signal);
        if (blocker === null) return;
        if (blocker === undefined) continue;
        await waitForBlocker(this.#client, blocker, ended.signal);
      }
    } finally {
      for (const cause of causes) offAbort(cause, end);
    }
  }

  /** Returns true if this entry is first now. @throws The same errors as waiting does. */
  async isFirst(signal: AbortSignal | undefined): Promise<boolean> {
    const predecessor = await this.#findPredecessor(signal ? { signal } : {});
    if (predecessor === 'missing') this.#onFileMissing();
    this.#throwIfLostOrCancelled(signal);
    return predecessor === null;
  }

  release(): Promise<void> {
    this.#releasePromise ??= this.#release().catch((error: unknown) => {
      this.#releasePromise = null;
      return rethrowAsPartial(error);
    });
    return this.#releasePromise;
  }

  [Symbol.asyncDispose](): Promise<void> {
    // An error would replace the outcome of the block. The release is retried in the background.
    return this.release().catch(() => undefined);
  }

  #markReleased(): void {
    this.#isReleased = true;
    HeldLease.removeLossListener(this.lease, this.#onLeaseLost);
    forgetEntry(this.lease, this.path);
  }

  #stopWatching(): void {
    this.#watchStartTimer?.cancel();
    // Without a reason, because creating one costs a stack trace.
    this.#ownFileWatchController.abort(null);
  }

  async #release(): Promise<void> {
    this.#markReleased();
    if (mayBeReissued(this.lease)) return this.#ownFileWatchController.abort();
    // A watch continues until the file is gone, in case a concurrent write moves it off the lease.
    if (this.#endsWithLease) {
      const wasWatched = this.#watchStartTimer === null;
      const isGone = await this.#client.releaseAndCheckFile(this.lease, this.path);
      this.#watchStartTimer?.cancel();
      if (!wasWatched && !isGone) await this.#deleteFileIfOutlivedLease();
      return this.#detachedFileDeletion;
    }
    const deleted = this.#deleteFile();
    if (!this.#ownsLease) return deleted;
    const [file, lease] = await Promise.allSettled([deleted, this.lease.release()]);
    if (file.status === 'rejected' && lease.status === 'rejected') throw file.reason;
  }

  /** Deletes the file if it has outlived its lease. */
  async #deleteFileIfOutlivedLease(): Promise<void> {
    // A local read is never older than the revocation.
    const mayExist = await this.#client.read(this.path, { local: true }).then(
      ({ file }) => file !== null,
      () => true,
    );
    if (mayExist) this.#onDetachedFromLease();
  }

  #deleteFile(): Promise<void> {
    this.#stopWatching();
    return this.#client.cleanups.runWithBackgroundRetries(this.path, () =>
      this.#client.transact({ compares: [this.guard], ifTrue: [del(this.path)] }),
    );
  }

  /** Records that revoking the lease may leave the file, and deletes it if the lock is released. */
  #onDetachedFromLease(): void {
    if (!this.#endsWithLease) return;
    this.#endsWithLease = false;
    if (!this.#isReleased) return;
    this.#detachedFileDeletion = this.#deleteFile();
    this.#detachedFileDeletion.catch(() => undefined);
  }

  /**
   * Returns the blocker, `null` if there is none, or `undefined` after a temporary error or a loss.
   */
  async #tryFindBlocker(
    find: FindBlocker,
    signal: AbortSignal,
  ): Promise<QueueBlocker | null | undefined> {
    try {
      const blocker = await find({ signal });
      if (blocker !== 'missing') return blocker;
      this.#onFileMissing();
      return undefined;
    } catch (error) {
      // The cluster may have no leader for a while. The lease limits how long this is retried.
      if (!signal.aborted && !isRetryable(error)) throw error;
      await this.#client.waitForOutageEnd(signal);
      return undefined;
    }
  }

  async #findPredecessor(options: CallOptions): ReturnType<FindBlocker> {
    const known = this.#initialBlocker;
    this.#initialBlocker = undefined;
    if (known !== undefined) return known;
    const {
      at: seenAtRevision,
      files,
      more,
    } = await readQueueHead(this.#client, this.#directory, options);
    const earlier = files.filter(({ path }) => path < this.path);
    checkOwners(earlier);
    const last = earlier.at(-1);
    const predecessor = last === undefined ? null : { path: last.path, seenAtRevision };
    const next = files[earlier.length];
    if (next?.path === this.path && next.created === this.token)
      return predecessor && blockUntilDeleted(predecessor);
    // Only the linearizable read above may conclude that this entry is first (invariant L4). If the
    // search finds no predecessor, use the one from that read.
    if (next === undefined && more && predecessor !== null) {
      return blockUntilDeleted(
        (await findPredecessor(this.#client, this.path, options)) ?? predecessor,
      );
    }
    return 'missing';
  }

  #onFileMissing(): void {
    this.#markLost('its file no longer exists');
  }

  #throwIfLostOrCancelled(signal: AbortSignal | undefined): void {
    if (this.isLost) throw this.#lossError();
    if (signal?.aborted !== true) return;
    const message = `Cannot wait for "${this.#directory}": cancelled`;
    throw new ClusterError('ERR_CANCELLED', message, { cause: signal.reason });
  }

  /** Deleting the file revokes the lock, so watch for that. */
  async #watchOwnFile(): Promise<void> {
    const { signal } = this.#ownFileWatchController;
    let from = this.token + 1;
    const isFinal = (event: Event): boolean => {
      if (event.kind === 'set' && event.lease !== this.lease.id) this.#onDetachedFromLease();
      return isDeletion(event);
    };
    while (!signal.aborted) {
      try {
        const deletion = await waitForEvent(this.#client, this.path, { from, signal }, isFinal);
        if (signal.aborted) return;
        if (deletion !== null) return this.#markLost('its file was deleted');
        // The watch may have missed events, so read the current state.
        const { at, file } = await this.#client.read(this.path, { signal });
        if (file?.created !== this.token) return this.#markLost('its file was deleted');
        if (file.lease !== this.lease.id) this.#onDetachedFromLease();
        from = at + 1;
      } catch (error) {
        if (isRetryable(error)) {
          await this.#client.waitForOutageEnd(signal);
          continue;
        }
        this.#onDetachedFromLease();
        return this.#markLost('its file can no longer be watched', error);
      }
    }
  }

  readonly #onLeaseLost = (): void => this.#markLost('its lease is lost');

  #interruptCallers(): void {
    for (const caller of this.#callers) caller.lostInner = this;
  }

  #abortLost(text: string, cause?: unknown): void {
    // The signal interrupts work that has already begun, so the effect of that work is unknown.
    this.#lostSignal.abort(
      () => new ClusterError('ERR_LOCK_LOST', text, { cause, effect: 'unknown' }),
    );
  }

  #markLost(reason: string, cause?: unknown): void {
    // After a stall, the deletion of the file may arrive before the lease's timer fires.
    const hasLostLease = this.lease.isLost;
    if (this.#isReleased || this.#isGone) return;
    this.#isGone = true;
    this.#hasLostLease = hasLostLease;
    // A program may also end a lock on purpose, through its lease or its file.
    if (this.#ownsLease && HeldLease.hasExpired(this.lease)) this.#interruptCallers();
    this.#abortLost(`The lock or leadership "${this.path}" is lost: ${reason}`, cause);
    this.#stopWatching();
    this.#endsWithLease = false;
    // Release the lease, or it would keep its other files alive; if the release fails, the lease
    // expires. Keep the lease if the lock's file may still exist, because the file blocks the next
    // waiter until the program notices that it lost the lock.
    const isGone = cause === undefined;
    if (isGone) forgetEntry(this.lease, this.path);
    if (isGone && this.#ownsLease && !this.lease.isLost)
      void this.lease.release().catch(() => undefined);
  }

  /** Returns the error for a waiter, which has done no work yet. */
  #lossError(): ClusterError {
    const { reason } = this.lost;
    if (reason instanceof ClusterError)
      return new ClusterError('ERR_LOCK_LOST', reason.message, { cause: reason.cause });
    return new ClusterError('ERR_LOCK_LOST', `The lock or leadership "${this.path}" was released`);
  }
}

const toDirectory = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';

export const isDeletion = ({ kind }: Event): boolean => kind === 'delete';

export const blockUntilDeleted = ({ path, seenAtRevision }: SeenEntry): QueueBlocker => ({
  glob: path,
  afterRevision: seenAtRevision,
  isRelevant: isDeletion,
});

async function waitForBlocker(
  client: QueueClient,
  { afterRevision, glob, isRelevant, isUnread, recheckMs }: QueueBlocker,
  signal: AbortSignal,
): Promise<unknown> {
  const from = afterRevision + 1;
  if (recheckMs === undefined && !isUnread)
    return waitForEvent(client, glob, { from, signal }, isRelevant);
  const recheck = new AbortController();
  forwardAbort(recheck, signal);
  const end = (): void => recheck.abort();
  const endUnlessOwned = (): void => {
    const read = client.read(glob, { local: true, signal: recheck.signal });
    read.then(({ file }) => file === null || hasOwner(file) || end(), end);
  };
  // Most waits are over before the read, and so do not pay for it.
  const timer = client.clock.after(recheckMs ?? watchDelayMs, isUnread ? endUnlessOwned : end);
  try {
    return await waitForEvent(client, glob, { from, signal: recheck.signal }, isRelevant);
  } finally {
    timer.cancel();
    recheck.abort();
  }
}

/**
 * Returns the next event that `isRelevant` accepts, or `null` if the start revision was compacted, the
 * node has no capacity for a lock's watch, or the signal is aborted.
 */
export async function waitForEvent(
  client: Pick<QueueClient, 'watch'>,
  glob: string,
  options: WatchOptions,
  isRelevant: (event: Event) => boolean,
): Promise<Event | null> {
  try {
    for await (const event of client.watch(glob, options)) if (isRelevant(event)) return event;
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_COMPACTED') throw error;
  }
  return null;
}
