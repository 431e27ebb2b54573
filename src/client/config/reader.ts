// The reads that `config` and `configs` make beside their watch: from one node, or up to a revision.
import { ClusterError, truncateForMessage } from '../../base/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { ConfigQuery } from '../../protocol/native/index.ts';
import type { EventOptions, ListOptions, ReadOptions } from '../common/index.ts';
import type { FileStat, FollowedFiles, WalkedFile } from '../data/index.ts';
import type { Listing } from '../transport/index.ts';
import { isRetryable } from '../transport/index.ts';
import type { Position, Snapshot } from './snapshot.ts';
import type { Waiters } from './waiters.ts';

export type ConfigClient = {
  follow(glob: string, options: EventOptions): AsyncIterableIterator<FollowedFiles, undefined>;
  walk(glob: string, options: ListOptions): Listing<WalkedFile>;
  stat(path: string, options: ReadOptions): Promise<FileStat | null>;
};

/** The validated state of one configuration, or of many documents. */
export type LiveState = {
  /** The newest state that has arrived, and the newest whose validation has ended. */
  readonly latest: Position | null;
  readonly settled: Position | null;
  /** True once the program can start. */
  readonly hasValue: boolean;
  /** The error that ended the updates, or that prevented a first value. */
  readonly failure: Error | null;
  readonly waiters: Waiters;
  accept(snapshot: Snapshot): void;
};

type ReaderDeps = {
  readonly client: ConfigClient;
  readonly clock: Clock;
  /** As the program gave it. */
  readonly path: string;
  readonly glob: string;
  readonly isOwn: (file: { readonly path: string }) => boolean;
  readonly live: LiveState;
  readonly closing: AbortController;
  /** Returns the newest state in which this reader's files have been validated. */
  readonly getSettled: () => Position | null;
  /** Returns true if the settled state has the same files as `snapshot`. */
  readonly hasSettledOn: (snapshot: Snapshot) => boolean;
};

const retryMs = 250;
/** How long a wait for a revision allows for the event of its write, which usually makes a read unnecessary. */
const eventWaitMs = 100;

export function toEndError(path: string, { aborted, reason }: AbortSignal): ClusterError {
  const action = `Cannot read the configuration "${truncateForMessage(path)}"`;
  return aborted
    ? new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause: reason, effect: 'none' })
    : new ClusterError('ERR_STOPPED', `${action}: this client is closed`);
}

/** Returns a path without its trailing slash, or the directory that contains all matches of a glob. */
export const toFixedPart = (path: string): string =>
  path.replace(/[^/]*\*.*/, '').replace(/(?<=.)\/$/, '');

const hasReached = (position: Position | null, revision: number): boolean =>
  (position?.through ?? -1) >= revision;

export class ConfigReader {
  readonly #deps: ReaderDeps;

  constructor(deps: ReaderDeps) {
    this.#deps = deps;
  }

  /** Reads the connected node's own state, which needs no majority. Retries until `signal` is aborted. */
  async readLocal(atLeast: number, signal: AbortSignal): Promise<Snapshot> {
    const { client, clock, glob, isOwn } = this.#deps;
    for (;;) {
      try {
        const listing = client.walk(glob, { atLeast, signal });
        const files = (await listing.toArray()).filter(isOwn);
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
      .stat(toFixedPart(path), { local: true, signal, timeoutMs })
      .catch((cause: unknown) => cause);
    return error instanceof ClusterError && error.code === 'ERR_NO_LEADER' ? error : null;
  }

  /**
   * Resolves once every change up to `revision` has been validated. It first waits up to `patienceMs` for
   * an event.
   *
   * @throws ERR_CANCELLED, or the error that ended the updates.
   */
  async catchUp(revision: number, signal?: AbortSignal, patienceMs = eventWaitMs): Promise<void> {
    const { clock, closing, getSettled, hasSettledOn, live, path } = this.#deps;
    const isSettled = (): boolean => hasReached(getSettled(), revision);
    if (patienceMs > 0 && !isSettled())
      await live.waiters.waitBriefly(isSettled, clock, patienceMs, signal);
    if (isSettled()) return;
    const waiting = new AbortController();
    for (const each of [closing.signal, signal]) if (each) forwardAbort(waiting, each);
    try {
      // The watch has no event for a revision that changed other files, so a read must show that.
      const stored = hasReached(live.latest, revision)
        ? null
        : await this.readLocal(revision, waiting.signal);
      const isDone = (): boolean => isSettled() || (stored !== null && hasSettledOn(stored));
      if (!(await live.waiters.waitUntil(isDone, waiting.signal)))
        throw toEndError(path, waiting.signal);
    } catch (error) {
      if (!closing.signal.aborted || signal?.aborted === true) throw error;
      throw live.failure ?? new ClusterError('ERR_STOPPED', `The configuration ${path} is closed`);
    } finally {
      waiting.abort();
    }
  }

  /** Like `catchUp`, within the time of a probe. An offer follows no write, so no event is due. */
  async catchUpForProbe({ isOffer, revision, waitMs }: ConfigQuery): Promise<void> {
    const { clock, getSettled, live } = this.#deps;
    const isSettled = (): boolean => hasReached(getSettled(), revision);
    if (!isOffer && !isSettled())
      await live.waiters.waitBriefly(isSettled, clock, Math.min(eventWaitMs, waitMs / 4));
    if (isSettled()) return;
    const expiry = new AbortController();
    const timer = clock.after(waitMs, () => expiry.abort());
    await this.catchUp(revision, expiry.signal, 0).finally(() => timer.cancel());
  }
}
