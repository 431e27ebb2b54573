// One watch on the job's directory serves all of a worker's locks, however many shards it has.
import { namedQueuePrefix, parseShareWorker, type ShareWorker } from '../../../core/locks/index.ts';
import { offAbort, onAbort } from '../../../io/async/index.ts';
import type { Event, WatchOptions } from '../../data/index.ts';
import { type KnownFile, streamChanges } from '../../data/index.ts';
import { toSharePath, toWorkersDirectory } from './paths.ts';
import type { Job } from './types.ts';

/**
 * A job's watch precedes the program's own. It fails instead of waiting for capacity, or the worker would keep
 * shards that it does not run. The refusals take several seconds, which outlasts the rush after a failover.
 */
export const jobWatchTerms = { isForLock: true, refusalsMax: 16 } as const;

const shardEntry = new RegExp(`/(\\d+|${namedQueuePrefix}[^/]*)/\\d{16}$`);

/** The entries of a job's workers and locks, and its plan. */
export class JobView {
  readonly #job: Job;
  readonly #workersPrefix: string;
  readonly #workerByPath = new Map<string, ShareWorker>();
  /** Each is checked after the deletion of its path. The empty path stands for any change. */
  readonly #checksByPath = new Map<string, Set<() => void>>();
  readonly #files = new Map<string, KnownFile>();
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

  get(path: string): KnownFile | undefined {
    return this.#files.get(path);
  }

  /** Calls `onFleetChange` after each change of the workers or the plan. */
  async follow(signal: AbortSignal, onFleetChange: () => void): Promise<void> {
    const { client } = this.#job;
    const glob = toSharePath(this.#job, '*/*');
    for await (const changes of streamChanges(client, glob, { signal }, client.waitForOutageEnd)) {
      let hasFleetChanged = false;
      for (const change of changes) {
        this.#revision = change.revision ?? 0;
        if (change.kind !== 'all') {
          hasFleetChanged =
            this.#apply(change.path, change.kind === 'set' ? change : null) || hasFleetChanged;
          continue;
        }
        const paths = new Set(change.files.map(({ path }) => path));
        for (const path of this.#files.keys()) if (!paths.has(path)) this.#apply(path, null);
        for (const file of change.files) this.#apply(file.path, file);
        hasFleetChanged = true;
      }
      this.#check('');
      if (hasFleetChanged) onFleetChange();
    }
  }

  /** Returns true for a file of the workers or the plan. */
  #apply(path: string, file: KnownFile | null): boolean {
    if (file !== null) this.#files.set(path, file);
    else if (this.#files.delete(path)) this.#check(path);
    if (!path.startsWith(this.#workersPrefix)) return false;
    const worker = file && /\d$/.test(path) ? parseShareWorker(file.text()) : null;
    if (worker === null) this.#workerByPath.delete(path);
    else this.#workerByPath.set(path, worker);
    return true;
  }

  #check(path: string): void {
    const checks = this.#checksByPath.get(path);
    if (checks !== undefined) for (const check of checks) check();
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
