import { ClusterError } from '../base/index.ts';
import { offAbort, onAbort } from '../io/async/index.ts';
import { mayPass } from './answer-errors.ts';
import { bindMethods } from './bind-methods.ts';
import type { Event } from './bodies.ts';
import type { JoinLimiter } from './join-limiter.ts';
import type { Lease } from './lease.ts';
import { childOf, entryBefore, headOf, type SeenEntry } from './queue-search.ts';
import { createEntry, type EntryClient, forgetEntry } from './shared-lease.ts';
import { type Compare, del, when } from './transaction.ts';
import type { CallOptions, Created, Reading, WatchOptions } from './types.ts';

/** What a queue needs of a client. */
export type QueueClient = EntryClient & {
  readonly joins: JoinLimiter;
  grant(lengthMs: number, options?: CallOptions): Promise<Lease>;
  read(path: string, options?: CallOptions): Promise<Reading>;
  watch(glob: string, options?: WatchOptions): AsyncIterable<Event>;
};

/** How a lock or leadership is waited for and held. */
export type PlaceOptions = {
  /**
   * How long it lasts beyond its holder's last keep-alive. Default 10,000 ms. A short one hands over soon
   * when a holder dies; one that is shorter than a change of leaders is lost in it.
   */
  readonly lengthMs?: number;
  /** What its file holds, for people. Default: nothing. */
  readonly body?: Uint8Array | string;
  /** A lease that the file goes with, instead of one of its own: then everything on it is lost together. */
  readonly lease?: Lease;
};

/**
 * A lock that is held: until it is released, or lost.
 *
 * What it gives: no two hold it at a time, as long as their clocks run alike. What no lock can give: that
 * its holder stops in time. A process that stood still, or whose write was long on its way, believes in a
 * lock that another one has by now. So whatever is written under a lock must be guarded: in the cluster
 * by `guard` in the transaction that writes, elsewhere by the token, which the place that is written to
 * compares with the highest it has seen.
 *
 * @see https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html  fencing tokens
 * @see https://github.com/etcd-io/etcd/issues/11456  a lock granted on a lease that had ended
 * @see https://github.com/etcd-io/etcd/issues/11457  a lock without a fencing token
 */
export type Lock = {
  /** Its file. */
  readonly path: string;
  /** The fencing token, the revision that made its file: above that of everybody who held it before. */
  readonly token: number;
  /** What its file goes with. Files that are given to it go together with the lock. */
  readonly lease: Lease;
  /** Aborted when the lease is lost, or when somebody deleted the file. Not by `release`. */
  readonly lost: AbortSignal;
  /** Lost or let go, as of now: after a standstill of this process known sooner than by `lost`. */
  readonly isLost: boolean;
  /** For the compares of a transaction: holds as long as the lock is held. */
  readonly guard: Compare;
  /**
   * Lets the next one in. Deletes its own file and never a later holder's (etcd#22082). May be called twice,
   * and on a lock that is lost.
   *
   * @throws what `transact` throws. After an outage or a timeout the client keeps retrying in the background until
   *   it is closed.
   */
  readonly release: () => Promise<void>;
  /** `await using`: as `release`. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};

const lengthMsByDefault = 10_000;

/**
 * An entry in a queue: a file whose name only ever rises, on a lease. The lowest one is the first.
 *
 * Each waits for the one before it alone, so that one that leaves wakes one and not all.
 *
 * L4: an entry is first if a linearizable read showed it while its lease was certain (etcd#11456), and what its
 * holder does to it is guarded by the revision that made the file (etcd#22082).
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_Locks
 */
export class QueueEntry implements Lock {
  readonly path: string;
  readonly token: number;
  readonly lease: Lease;
  readonly #client: QueueClient;
  readonly #folder: string;
  readonly #ownsLease: boolean;
  readonly #lost = new AbortController();
  /** Lost or released: its file is not watched any more. */
  readonly #over = new AbortController();
  #isReleased = false;
  /** The release that is under way or has succeeded. */
  #releasing: Promise<void> | null = null;

  private constructor(
    client: QueueClient,
    folder: string,
    file: Created,
    lease: Lease,
    ownsLease: boolean,
  ) {
    this.#client = client;
    this.#folder = folder;
    this.path = file.path;
    this.token = file.revision;
    this.lease = lease;
    this.#ownsLease = ownsLease;
    bindMethods(this);
    onAbort(lease.lost, this.#leaseLost);
    void this.#watchOwnFile();
  }

  /**
   * Joins the queue in `folder` at its end.
   *
   * The signal ends the wait for a lease, but not the writing of the file, which has an end of its own:
   * after a write that was given up its file might block the queue.
   */
  static async join(
    client: QueueClient,
    folder: string,
    options: PlaceOptions,
    signal: AbortSignal | undefined,
  ): Promise<QueueEntry> {
    const { lengthMs = lengthMsByDefault, body = '', lease: given } = options;
    const prefix = childOf(folder, '');
    return client.joins.run(folder, signal, async () => {
      if (given !== undefined) {
        const file = await createEntry(client, folder, body, given);
        return new QueueEntry(client, folder, file, given, false);
      }
      const lease = await client.grant(lengthMs, signal ? { signal } : {});
      try {
        const file = await client.create(prefix, body, { lease });
        return new QueueEntry(client, folder, file, lease, true);
      } catch (error) {
        // If the file was made all the same it goes with the lease.
        await lease.release().catch(() => undefined);
        throw error;
      }
    });
  }

  /** The entry whose file was made at revision `token`, by whichever process; it owns its lease from now on. */
  static resume(
    client: QueueClient,
    { path, token }: Pick<Lock, 'path' | 'token'>,
    lease: Lease,
  ): QueueEntry {
    const folder = path.slice(0, path.lastIndexOf('/')) || '/';
    return new QueueEntry(client, folder, { path, revision: token }, lease, true);
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  get isLost(): boolean {
    if (!this.#isReleased && this.lease.isLost) this.#leaseLost();
    return this.#isReleased || this.lost.aborted;
  }

  get guard(): Compare {
    return when.created(this.path, '=', this.token);
  }

  /**
   * Resolves when this entry is the first.
   *
   * @throws ERR_LOCK_LOST, ERR_CANCELLED; what a read throws that will not pass.
   */
  async first(signal: AbortSignal | undefined): Promise<void> {
    const ended = new AbortController();
    const end = (): void => ended.abort();
    const causes = [this.lost, signal];
    for (const cause of causes) onAbort(cause, end);
    try {
      while (true) {
        this.#check(signal);
        const before = await this.#before(ended.signal);
        this.#check(signal);
        if (before === null) return;
        if (before === undefined) continue;
        const options = { from: before.at + 1, signal: ended.signal };
        await changed(this.#client, before.path, options, isDeletion);
      }
    } finally {
      for (const cause of causes) offAbort(cause, end);
    }
  }

  /** Whether it is the first now. @throws as `first`. */
  async isFirst(signal: AbortSignal | undefined): Promise<boolean> {
    const before = await this.#find(signal);
    this.#check(signal);
    return before === null;
  }

  release(): Promise<void> {
    this.#releasing ??= this.#release().catch((error: unknown) => {
      this.#releasing = null;
      throw error;
    });
    return this.#releasing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #release(): Promise<void> {
    this.#isReleased = true;
    offAbort(this.lease.lost, this.#leaseLost);
    this.#over.abort();
    forgetEntry(this.lease, this.path);
    const deleted = this.#client.cleanups.run(this.path, () =>
      this.#client.transact({ compares: [this.guard], ifTrue: [del(this.path)] }),
    );
    if (!this.#ownsLease) {
      await deleted;
      return;
    }
    const [file, lease] = await Promise.allSettled([deleted, this.lease.release()]);
    if (file.status === 'rejected' && lease.status === 'rejected') throw file.reason;
  }

  /** The entry before this one, `null` if it is the first, `undefined` if that is not to be known right now. */
  async #before(signal: AbortSignal): Promise<SeenEntry | null | undefined> {
    try {
      return await this.#find(signal);
    } catch (error) {
      // The cluster may be without a leader for a while; the lease bounds how long.
      if (signal.aborted || mayPass(error)) return undefined;
      throw error;
    }
  }

  async #find(signal: AbortSignal | undefined): Promise<SeenEntry | null> {
    const options = signal ? { signal } : {};
    const { at, files, more } = await headOf(this.#client, this.#folder, options);
    const earlier = files.filter(({ path }) => path < this.path);
    const last = earlier.at(-1);
    const before = last === undefined ? null : { path: last.path, at };
    const next = files[earlier.length];
    if (next?.path === this.path && next.created === this.token) return before;
    // Only the read above may find this entry first (L4), so an empty search falls back to what that read showed.
    if (next === undefined && more && before !== null) {
      return (await entryBefore(this.#client, this.path, options)) ?? before;
    }
    this.#lose('its file is not there');
    throw this.#lossError();
  }

  #check(signal: AbortSignal | undefined): void {
    if (this.isLost) throw this.#lossError();
    if (signal?.aborted !== true) return;
    const message = `Cannot go on waiting for "${this.#folder}": cancelled`;
    throw new ClusterError('ERR_CANCELLED', message, { cause: signal.reason });
  }

  /** Whoever deletes the file takes the lock away. */
  async #watchOwnFile(): Promise<void> {
    const { signal } = this.#over;
    let from = this.token + 1;
    while (!signal.aborted) {
      try {
        const deletion = await changed(this.#client, this.path, { from, signal }, isDeletion);
        if (signal.aborted) return;
        if (deletion !== null) return this.#lose('its file was deleted');
        // History was forgotten: what is there now?
        const { at, file } = await this.#client.read(this.path, { signal });
        if (file?.created !== this.token) return this.#lose('its file was deleted');
        from = at + 1;
      } catch (error) {
        if (!mayPass(error)) return this.#lose('its file cannot be watched any more', error);
      }
    }
  }

  readonly #leaseLost = (): void => this.#lose('its lease is lost');

  #lose(why: string, cause?: unknown): void {
    if (this.#isReleased || this.#lost.signal.aborted) return;
    const text = `The place "${this.path}" is lost: ${why}`;
    this.#lost.abort(new ClusterError('ERR_LOCK_LOST', text, { cause }));
    this.#over.abort();
    // Else it would be kept alive, with all that is to go with the lock. If this fails it ends by itself. While the file
    // may still be there it holds off the next one, until the program has heard.
    const isGone = cause === undefined;
    if (isGone) forgetEntry(this.lease, this.path);
    if (isGone && this.#ownsLease && !this.lease.isLost)
      void this.lease.release().catch(() => undefined);
  }

  #lossError(): ClusterError {
    const { reason } = this.lost;
    if (reason instanceof ClusterError) return reason;
    return new ClusterError('ERR_LOCK_LOST', `The place "${this.path}" was given up`);
  }
}

const isDeletion = ({ kind }: Event): boolean => kind === 'delete';

/** The next change that `matters`; `null` when history is forgotten from where it was to begin, or when aborted. */
export async function changed(
  client: Pick<QueueClient, 'watch'>,
  glob: string,
  options: WatchOptions,
  matters: (event: Event) => boolean,
): Promise<Event | null> {
  try {
    for await (const event of client.watch(glob, options)) if (matters(event)) return event;
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_COMPACTED') throw error;
  }
  return null;
}
