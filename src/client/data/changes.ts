import { ClusterError, must } from '../../base/index.ts';
import type { EventOptions, ListOptions } from '../common/index.ts';
import type { Listing } from '../transport/index.ts';
import { isRetryable } from '../transport/index.ts';
import type { Event, WalkedFile } from './bodies.ts';
import type { WatchOptions } from './types.ts';

/** A `Namespace` or a `Client`. */
export type ChangesClient = { revision(options: EventOptions): Promise<number> };

/**
 * `walk` and `watchTransactions` with scope ids. A node filters both by the client's current read
 * permissions, which the id identifies, so results with different ids must not be combined.
 */
type ChangesSource = {
  /** Calls `onScopeId` for each page, including empty ones. */
  walk(glob: string, options: ListOptions, onScopeId: (id: number) => void): Listing<WalkedFile>;
  /** @throws ERR_COMPACTED once the client's scope id is another one. */
  watch(glob: string, options: WatchOptions, scopeId?: number): AsyncIterable<readonly Event[]>;
};

/** Keeps the sources out of the public type of `Namespace`. */
const sourceByClient = new WeakMap<ChangesClient, ChangesSource>();

export function registerChangesSource(client: ChangesClient, source: ChangesSource): void {
  sourceByClient.set(client, source);
}

/** Reads and watches with the read permissions that its first page had. */
class SingleScopeReader {
  readonly #source: ChangesSource;
  #scopeId: number | undefined;
  #hasMixedScopes = false;

  constructor(client: ChangesClient) {
    this.#source = must(sourceByClient.get(client), 'a namespace must have registered its source');
  }

  /** Call `checkScope` before you use the files. */
  walk(glob: string, options: ListOptions): Listing<WalkedFile> {
    return this.#source.walk(glob, options, (id) => {
      this.#scopeId ??= id;
      if (id !== this.#scopeId) this.#hasMixedScopes = true;
    });
  }

  /** @throws ERR_COMPACTED if the permissions differed between the pages so far. */
  checkScope(): void {
    if (this.#hasMixedScopes)
      throw new ClusterError('ERR_COMPACTED', "The client's permissions changed during a listing");
  }

  watch(glob: string, options: WatchOptions): AsyncIterable<readonly Event[]> {
    return this.#source.watch(glob, options, this.#scopeId);
  }
}

/**
 * Returns the files of each glob, all at one revision and with the same permissions.
 *
 * @throws ERR_COMPACTED if that failed and the caller should retry.
 */
export async function walkTogether(
  client: ChangesClient,
  globs: readonly string[],
  options: EventOptions,
): Promise<WalkedFile[][]> {
  const reader = new SingleScopeReader(client);
  const at = { ...options, revision: await client.revision(options) };
  const files = await Promise.all(globs.map((glob) => reader.walk(glob, at).toArray()));
  reader.checkScope();
  return files;
}

/** Delays the retry after a temporary error, for a client whose requests may fail at once. */
export type BeforeRetry = (signal: AbortSignal | undefined) => Promise<void>;

/** A file as it was listed, or as an event wrote it during the listing. */
export type KnownFile = WalkedFile | Event;

/** Either all matching files, or one change to them. */
export type ListingOrEvent =
  | { readonly kind: 'all'; readonly files: readonly KnownFile[]; readonly revision?: number }
  | Event;

/** The changes that lead from one state of the cluster to the next. */
export type AtomicChanges = readonly ListingOrEvent[];

/** A long listing fetches the events that it has missed after this many files, or bytes of values. */
const catchUpFiles = 5000;
const catchUpBytes = 4 * 1024 * 1024;

/**
 * Yields the files that match `glob`, then the changes of each transaction. If missed changes have been
 * compacted, or the client's read permissions change, yields all files again. Ends only when the signal
 * is aborted or on a permanent error.
 */
export async function* streamChanges(
  client: ChangesClient,
  glob: string,
  options: EventOptions,
  beforeRetry?: BeforeRetry,
): AsyncGenerator<AtomicChanges, undefined> {
  const isAborted = (): boolean => options.signal?.aborted === true;
  while (!isAborted()) {
    try {
      const scan = new ConsistentScan(client, glob, options);
      const files = await scan.readAll(beforeRetry);
      if (isAborted()) return;
      yield [{ kind: 'all', files, revision: scan.revision }];
      yield* scan.watchLaterChanges();
    } catch (error) {
      if (!isAborted() && !isRetryable(error)) throw error;
    }
  }
}

/**
 * Reads all matching files as of one revision. An interrupted walk resumes after its last file, at a later
 * revision. Replaying the events since the first revision then makes the parts consistent. The events are
 * fetched along the way, because a busy node may compact them before a long walk ends.
 */
class ConsistentScan {
  readonly #client: ChangesClient;
  readonly #reader: SingleScopeReader;
  readonly #glob: string;
  readonly #options: EventOptions;
  readonly #files: WalkedFile[] = [];
  /** The last event of each path, after the first revision and up to `#replayedThroughRevision`. */
  readonly #lastEventByPath = new Map<string, Event>();
  #replayedThroughRevision: number | null = null;

  constructor(client: ChangesClient, glob: string, options: EventOptions) {
    this.#client = client;
    this.#reader = new SingleScopeReader(client);
    this.#glob = glob;
    this.#options = options;
  }

  /** The revision of the result of `readAll`. */
  get revision(): number {
    return this.#replayedThroughRevision ?? 0;
  }

  get #nextRevision(): number {
    return this.revision + 1;
  }

  /** Yields the transactions that follow the result of `readAll`. */
  watchLaterChanges(): AsyncIterable<readonly Event[]> {
    return this.#reader.watch(this.#glob, { ...this.#options, from: this.#nextRevision });
  }

  /** @throws ERR_COMPACTED if events were lost or the permissions changed, in which case the scan must start again. */
  async readAll(beforeRetry: BeforeRetry | undefined): Promise<readonly KnownFile[]> {
    while (!(await this.#tryWalkRemaining())) await beforeRetry?.(this.#options.signal);
    const events = this.#lastEventByPath;
    const written = [...events.values()].filter(({ kind }) => kind === 'set');
    return [...this.#files.filter(({ path }) => !events.has(path)), ...written];
  }

  /** Returns false if the walk was interrupted and can resume. */
  async #tryWalkRemaining(): Promise<boolean> {
    const options = this.#options;
    const listing = this.#reader.walk(this.#glob, { ...options, after: this.#files.at(-1)?.path });
    for (let count = 0, bytes = 0; ;) {
      let next: IteratorResult<WalkedFile, undefined>;
      try {
        next = await listing.next();
      } catch (error) {
        if (options.signal?.aborted === true || !isRetryable(error)) throw error;
        return false;
      }
      this.#reader.checkScope();
      const at = listing.at ?? 0;
      this.#replayedThroughRevision ??= at;
      if (at > this.#replayedThroughRevision) await this.#replayEventsThrough(at);
      if (next.done === true) return true;
      this.#files.push(next.value);
      bytes += next.value.body.length;
      if (++count < catchUpFiles && bytes < catchUpBytes) continue;
      [count, bytes] = [0, 0];
      await this.#replayToLatest();
    }
  }

  async #replayToLatest(): Promise<void> {
    const latest = await this.#client.revision(this.#options).catch((error: unknown) => {
      if (!isRetryable(error)) throw error;
      // Ignore the temporary error: the walk handles outages, and a later replay fetches these
      // events.
      return 0;
    });
    await this.#replayEventsThrough(latest);
  }

  async #replayEventsThrough(to: number): Promise<void> {
    const from = this.#nextRevision;
    if (to < from) return;
    for await (const events of this.#reader.watch(this.#glob, { ...this.#options, from, to })) {
      for (const event of events)
        if (event.kind !== 'nop') this.#lastEventByPath.set(event.path, event);
    }
    this.#replayedThroughRevision = to;
  }
}
