// Reads the snapshots of a configuration: from a watch, from one node, or up to a revision.
import { ClusterError } from '../../base/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { ConfigQuery, ConfigVerdict } from '../../protocol/native/index.ts';
import type { PathPrefix } from '../arguments/path-prefix.ts';
import type { WalkedFile } from '../data/bodies.ts';
import { type FollowedFiles, getFollowedRevision } from '../data/follow.ts';
import type { Listing } from '../data/listing.ts';
import { isRetryable } from '../transport/reply-errors.ts';
import type { EventOptions, FileStat, ListOptions, ReadOptions } from '../types.ts';
import { type LiveConfig, toEndError } from './live-config.ts';
import { hasSameFiles, type Snapshot } from './snapshot.ts';
import type { ConfigSource } from './source.ts';

export type ConfigClient = {
  follow(glob: string, options: EventOptions): AsyncIterableIterator<FollowedFiles, undefined>;
  walk(glob: string, options: ListOptions): Listing<WalkedFile>;
  stat(path: string, options: ReadOptions): Promise<FileStat | null>;
};

type FeedDeps<Value> = {
  readonly client: ConfigClient;
  readonly clock: Clock;
  readonly prefix: PathPrefix;
  readonly path: string;
  readonly source: ConfigSource<Value>;
  readonly live: LiveConfig<Value>;
  readonly closing: AbortController;
};

const retryMs = 250;
/** How long a confirmation waits for the event of its write, which usually makes a read unnecessary. */
const eventWaitMs = 100;

export class ConfigFeed<Value> {
  readonly #deps: FeedDeps<Value>;

  constructor(deps: FeedDeps<Value>) {
    this.#deps = deps;
  }

  /** Passes on every change until the configuration or the client is closed. */
  async follow(): Promise<void> {
    const { client, closing, live, path, source } = this.#deps;
    try {
      for await (const followed of client.follow(source.glob, { signal: closing.signal })) {
        if (live.latest?.origin === 'cluster' && !followed.changes.some(source.isOwn)) continue;
        const files = [...followed.values()].filter(source.isOwn);
        live.accept({ files, through: getFollowedRevision(followed), origin: 'cluster' });
      }
      if (live.current === null) live.failure ??= toEndError(path, closing.signal);
      closing.abort();
    } catch (error) {
      await live.fail(error);
    }
  }

  /** Reads the connected node's own state, which needs no majority. Retries until `signal` is aborted. */
  async readLocal(atLeast: number, signal: AbortSignal): Promise<Snapshot> {
    const { client, clock, source } = this.#deps;
    for (;;) {
      try {
        const listing = client.walk(source.glob, { atLeast, signal });
        const files = (await listing.toArray()).filter(source.isOwn);
        return { files, through: listing.at ?? 0, origin: 'node' };
      } catch (error) {
        if (signal.aborted || !isRetryable(error)) throw error;
        await pause(clock, retryMs, signal);
      }
    }
  }

  /** Returns the error with which the nodes refuse even a local read, or `null`. */
  async findLocalRefusal(timeoutMs: number, signal: AbortSignal): Promise<ClusterError | null> {
    const { client, path } = this.#deps;
    const error: unknown = await client
      .stat(path.replace(/(?<=.)\/$/, ''), { local: true, signal, timeoutMs })
      .catch((cause: unknown) => cause);
    return error instanceof ClusterError && error.code === 'ERR_NO_LEADER' ? error : null;
  }

  /**
   * Resolves once the configuration has validated every change up to `revision`.
   *
   * @throws ERR_CANCELLED, or the error that ended the updates.
   */
  async catchUp(revision: number, signal?: AbortSignal): Promise<void> {
    const { clock, closing, live, path } = this.#deps;
    const hasReached = (snapshot: Snapshot | null): boolean =>
      (snapshot?.through ?? -1) >= revision;
    if (hasReached(live.settled)) return;
    const waiting = new AbortController();
    for (const each of [closing.signal, signal]) if (each) forwardAbort(waiting, each);
    try {
      if (!hasReached(live.latest))
        await live.waitBriefly(
          () => hasReached(live.latest) || waiting.signal.aborted,
          clock,
          eventWaitMs,
        );
      // The watch has no event for a revision that changed other files, so a read must show that.
      const stored = hasReached(live.latest)
        ? null
        : await this.readLocal(revision, waiting.signal);
      const isDone = (): boolean =>
        hasReached(live.settled) ||
        (stored !== null && live.settled !== null && hasSameFiles(live.settled, stored));
      if (!(await live.waitUntil(isDone, waiting.signal))) throw toEndError(path, waiting.signal);
    } catch (error) {
      if (!closing.signal.aborted || signal?.aborted === true) throw error;
      throw live.failure ?? new ClusterError('ERR_STOPPED', `The configuration ${path} is closed`);
    } finally {
      waiting.abort();
    }
  }

  /** Returns the program's verdict on the offered or the stored files. */
  async respond({ files, isOffer, revision, waitMs }: ConfigQuery): Promise<ConfigVerdict> {
    const { clock, live, prefix, source } = this.#deps;
    const offered = files.map((file) => prefix.strip(file));
    const written = offered.flatMap(({ body, path }) =>
      body === null ? [] : [{ path, body, revision }],
    );
    // A file at the configuration's own path replaces everything, so the stored files do not matter.
    if (source.findDocument(written) !== undefined) return live.judge(written);
    const hasArrived = (): boolean => (live.settled?.through ?? -1) >= revision;
    if (!isOffer && !hasArrived())
      await live.waitBriefly(hasArrived, clock, Math.min(eventWaitMs, waitMs / 4));
    if (!hasArrived()) {
      const expiry = new AbortController();
      const timer = clock.after(waitMs, () => expiry.abort());
      await this.catchUp(revision, expiry.signal).finally(() => timer.cancel());
    }
    const stored = live.settled?.files ?? [];
    if (!isOffer) {
      const { problem } = live.state;
      if (problem !== null) return { problem };
      // The watch of a directory does not see a file that has taken its place.
      if (stored.length === 0) return live.judge([]);
      return { problem, unread: await source.listUnread(stored) };
    }
    const replaced = new Set(offered.map(({ path }) => path));
    return live.judge([...stored.filter(({ path }) => !replaced.has(path)), ...written]);
  }
}
