// One watch on the job's directory serves all of a worker's locks, however many shards it has.
import { errorMessage, getErrorCode } from '../../base/index.ts';
import { namedQueuePrefix, parseShareWorker, type ShareWorker } from '../../core/locks/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Event } from '../data/bodies.ts';
import { type FollowedFile, followFiles, getFollowedRevision } from '../data/follow.ts';
import type { Watches } from '../data/watch.ts';
import type { WatchOptions } from '../types.ts';
import { toSharePath, toWorkersDirectory } from './paths.ts';
import type { Job } from './types.ts';

/** They take several seconds, which outlasts the rush of watches after a failover. */
const refusalsMax = 16;
const shardEntry = new RegExp(`/(\\d+|${namedQueuePrefix}[^/]*)/\\d{16}$`);

/** A worker that cannot follow its job must leave it, or it would keep shards that it does not run. */
export class WatchRefusedError extends Error {}

/** A watch that precedes the program's own, and fails instead of waiting for capacity. */
export async function* watchForJob(
  watches: Watches,
  glob: string,
  options: WatchOptions,
  scopeId?: number,
): AsyncGenerator<readonly Event[], undefined> {
  try {
    const terms = { isForLock: true, refusalsMax, scopeId };
    yield* watches.startGrouped(`Cannot watch ${glob}`, glob, options, terms);
  } catch (cause) {
    if (getErrorCode(cause) !== 'ERR_OVERLOADED') throw cause;
    throw new WatchRefusedError(
      `This worker takes no shards, because the node refuses its watch (${errorMessage(cause)}); end the watches that you no longer need, or watch many files with one glob`,
      { cause },
    );
  }
}

/** The entries of a job's workers and locks, and its plan. */
export class JobView {
  readonly #job: Job;
  readonly #workersPrefix: string;
  readonly #workerByPath = new Map<string, ShareWorker>();
  /** Each is checked after a change of its path. The empty path stands for all. */
  readonly #checksByPath = new Map<string, Set<() => void>>();
  #files: ReadonlyMap<string, FollowedFile> = new Map();
  #revision = -1;

  constructor(job: Job) {
    this.#job = job;
    this.#workersPrefix = `${toWorkersDirectory(job)}/`;
  }

  /** With the paths of their entries, in the order of arrival. */
  get workers(): [string, ShareWorker][] {
    return [...this.#workerByPath].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  get hasLockedShard(): boolean {
    return this.#files.keys().some((path) => shardEntry.test(path));
  }

  get(path: string): FollowedFile | undefined {
    return this.#files.get(path);
  }

  /** Calls `onFleetChange` after each change of the workers or the plan. Resolves when the client is closed. */
  async follow(signal: AbortSignal, onFleetChange: () => void): Promise<void> {
    const { client } = this.#job;
    const glob = toSharePath(this.#job, '*/*');
    for await (const files of followFiles(client, glob, { signal }, client.waitForOutageEnd)) {
      this.#files = files;
      this.#revision = getFollowedRevision(files);
      const ofFleet = files.changes.filter(({ path }) => path.startsWith(this.#workersPrefix));
      for (const { file, path } of ofFleet) {
        const worker = file && /\d$/.test(path) ? parseShareWorker(file.text()) : null;
        if (worker === null) this.#workerByPath.delete(path);
        else this.#workerByPath.set(path, worker);
      }
      for (const { path } of [...files.changes, { path: '' }])
        for (const check of this.#checksByPath.get(path) ?? []) check();
      if (ofFleet.length > 0) onFleetChange();
    }
  }

  /** Resolves when the view includes the write of `revision`. @throws The reason of the signal. */
  reach(revision: number, signal: AbortSignal): Promise<void> {
    return this.waitUntil(() => this.#revision >= revision, signal);
  }

  /** @throws The reason of the signal. */
  async waitUntil(isDone: () => boolean, signal: AbortSignal): Promise<void> {
    await this.#wait('', isDone, signal);
    signal.throwIfAborted();
  }

  /** Takes the place of a lock's watch on an entry that has existed. It yields only the deletion. */
  async *watchEntry(path: string, { signal }: WatchOptions = {}): AsyncGenerator<Event, undefined> {
    const created = Number(path.slice(path.lastIndexOf('/') + 1));
    await this.#wait('', () => this.#revision >= created || this.#files.has(path), signal);
    await this.#wait(path, () => !this.#files.has(path), signal);
    if (signal?.aborted !== true) yield { kind: 'delete', path } as Event;
  }

  #wait(path: string, isDone: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted === true || isDone()) return resolve();
      const checks = this.#checksByPath.getOrInsertComputed(path, () => new Set());
      const check = (): void => {
        if (signal?.aborted !== true && !isDone()) return;
        offAbort(signal, check);
        if (checks.delete(check) && checks.size === 0) this.#checksByPath.delete(path);
        resolve();
      };
      checks.add(check);
      onAbort(signal, check);
    });
  }
}
