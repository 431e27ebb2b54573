// The reads that `config` and `configs` make beside their watch: from one node, or up to a revision.
import { ClusterError, type Prng, truncateForMessage } from '../../base/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { ConfigQuery } from '../../protocol/native/index.ts';
import type { EventOptions, ListOptions, ReadOptions } from '../common/index.ts';
import type { FileStat, FollowedFiles, WalkedFile } from '../data/index.ts';
import type { Listing } from '../transport/index.ts';
import { isRetryable, retryDelayMs } from '../transport/index.ts';
import type { LiveValues } from './live-values.ts';
import type { Position, Snapshot } from './snapshot.ts';
import type { Entry, Subject } from './subject.ts';

export type ConfigClient = {
  follow(glob: string, options: EventOptions): AsyncIterableIterator<FollowedFiles, undefined>;
  walk(glob: string, options: ListOptions): Listing<WalkedFile>;
  stat(path: string, options: ReadOptions): Promise<FileStat | null>;
};

/** The part of `LiveValues` that does not depend on the type of the values. */
export type LiveState = Omit<LiveValues<unknown>, 'listeners'>;

type ReaderDeps = {
  readonly client: ConfigClient;
  readonly clock: Clock;
  readonly prng: Prng;
  /** As the program gave it. */
  readonly path: string;
  readonly subject: Subject<unknown>;
  readonly live: LiveState;
  readonly closing: AbortController;
};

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
  readonly #only: Pick<Entry, 'name' | 'path'> | undefined;

  constructor(deps: ReaderDeps, only?: Pick<Entry, 'name' | 'path'>) {
    this.#deps = deps;
    this.#only = only;
  }

  /** Returns a reader of one document, which does not wait for the others. */
  narrowTo(entry: Pick<Entry, 'name' | 'path'>): ConfigReader {
    return new ConfigReader(this.#deps, entry);
  }

  /** Reads the connected node's own state, which needs no majority. Retries until `signal` is aborted. */
  async readLocal(atLeast: number, signal: AbortSignal): Promise<Snapshot> {
    const { client, clock, prng, subject } = this.#deps;
    for (let retryCount = 0; ; retryCount++) {
      try {
        const listing = client.walk(this.#only?.path ?? subject.glob, { atLeast, signal });
        const files = (await listing.toArray()).filter(subject.isOwn);
        return { files, through: listing.at ?? 0, origin: 'node' };
      } catch (error) {
        if (signal.aborted || !isRetryable(error)) throw error;
        await pause(clock, retryDelayMs(retryCount, prng), signal);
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
    const { clock, closing, live, path } = this.#deps;
    const isSettled = (): boolean => hasReached(live.getSettled(this.#only?.name), revision);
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
      const isDone = (): boolean =>
        isSettled() || (stored !== null && live.hasSettledOn(stored.files, this.#only?.name));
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
    const { clock, live } = this.#deps;
    const isSettled = (): boolean => hasReached(live.getSettled(this.#only?.name), revision);
    if (!isOffer && !isSettled())
      await live.waiters.waitBriefly(isSettled, clock, Math.min(eventWaitMs, waitMs / 4));
    if (isSettled()) return;
    const expiry = new AbortController();
    const timer = clock.after(waitMs, () => expiry.abort());
    await this.catchUp(revision, expiry.signal, 0).finally(() => timer.cancel());
  }
}
