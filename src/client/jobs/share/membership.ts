// A worker's presence in a job, from one join until it leaves or loses a lease.
import { ClusterError, limits } from '../../../base/index.ts';
import { leasesDirectoryName, type ShareWorker } from '../../../core/locks/index.ts';
import { forwardAbort, waitForAbort } from '../../../io/async/index.ts';
import { warn } from '../../common/index.ts';
import type { Lease } from '../../data/index.ts';
import { type QueueClient, QueueEntry } from '../../locks/index.ts';
import { checkLayout, describeDivision, hasSameCheckpoints } from './layout.ts';
import { toSharePath, toWorkersDirectory } from './paths.ts';
import { ShardList } from './shard-list.ts';
import type { Job } from './types.ts';
import { JobView } from './view.ts';

/** Leaves room for the entries of earlier runs whose deletion is still being retried. */
const shardsPerLease = limits.leaseFilesMax / 2;

export class Membership {
  readonly view: JobView;
  readonly shards: ShardList;
  /** Its locks need no watch of their own. */
  readonly queueClient: QueueClient;
  /** Called after a change of the workers or the plan, or with the names of shards that came or went. */
  onChange: (names: readonly string[]) => void = () => {};
  readonly #job: Job;
  readonly #ended = new AbortController();
  /** The view outlasts `signal`, because the tasks hold their locks until they return. */
  readonly #closed = new AbortController();
  readonly #leases: { readonly anchor: Promise<QueueEntry>; users: number }[] = [];

  constructor(job: Job) {
    this.#job = job;
    this.view = new JobView(job);
    this.shards = new ShardList(job);
    this.queueClient = { ...job.client, watch: (...args) => this.view.watchEntry(...args) };
    forwardAbort(this.#ended, job.runner.stopped);
  }

  /** Aborted, with the reason, when the worker must stop or join again. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  readonly end = (reason: unknown): void => this.#ended.abort(reason);

  /** Returns the worker's entry, once all earlier workers divide the job in the same way. */
  async join(): Promise<QueueEntry> {
    const { view, signal } = this;
    const job = this.#job;
    // Checking first keeps a misconfigured worker from making others fail.
    await checkLayout(job, signal);
    await this.#startViews();
    checkJoinable(job, view.workers);
    const anchor = await this.#addLease().anchor;
    // Only an open watch shows the new file.
    await view.reach(anchor.token, signal);
    const place = { body: JSON.stringify(job.worker), lease: anchor.lease };
    for (;;) {
      if (!checkJoinable(job, view.workers))
        await view.waitUntil(() => findOther(job, view.workers) === undefined, signal);
      const entry = await QueueEntry.join(this.queueClient, toWorkersDirectory(job), place, signal);
      await view.reach(entry.token, signal);
      const earlier = view.workers.filter(([path]) => path < entry.path);
      if (checkJoinable(job, earlier)) {
        forwardAbort(this.#ended, entry.lost);
        return entry;
      }
      await entry.release();
    }
  }

  /** Calls `work` with a lease that has room for the lock of one more shard. */
  async withLease<T>(work: (lease: Lease) => Promise<T>): Promise<T> {
    const slot = this.#leases.find(({ users }) => users < shardsPerLease) ?? this.#addLease();
    slot.users++;
    try {
      return await work((await slot.anchor).lease);
    } finally {
      slot.users--;
    }
  }

  /** Revokes the leases. A failed revocation is retried in the background. */
  async close(): Promise<void> {
    this.#ended.abort();
    this.#closed.abort();
    await Promise.allSettled(
      this.#leases.map(async ({ anchor }) => (await anchor).lease.release()),
    );
  }

  async #startViews(): Promise<void> {
    const { each } = this.#job;
    const { signal } = this.#closed;
    if (each !== null) {
      const listed = new AbortController();
      forwardAbort(listed, this.signal);
      this.shards
        .follow(each, signal, (names) => {
          listed.abort();
          this.onChange(names);
        })
        .catch(this.end);
      await waitForAbort(listed.signal);
    }
    this.view.follow(signal, () => this.onChange([])).catch(this.end);
    await this.view.reach(0, this.signal);
  }

  /** Joining a queue may use the reserve of leases, which `grant` may not. */
  #addLease(): { readonly anchor: Promise<QueueEntry>; users: number } {
    const job = this.#job;
    const place = { body: JSON.stringify(job.worker), lengthMs: job.options.lengthMs };
    const directory = toSharePath(job, leasesDirectoryName);
    const slot = {
      anchor: QueueEntry.join(this.queueClient, directory, place, this.signal),
      users: 0,
    };
    this.#leases.push(slot);
    slot.anchor.then(
      ({ lost }) => forwardAbort(this.#ended, lost),
      () => this.#leases.splice(this.#leases.indexOf(slot), 1),
    );
    return slot;
  }
}

type Entries = readonly (readonly [string, ShareWorker])[];

const findOther = ({ worker }: Job, entries: Entries): ShareWorker | undefined =>
  entries.find(([, { count, each }]) => count !== worker.count || each !== worker.each)?.[1];

/**
 * Returns false if the worker must stand by until some of the earlier ones have left.
 *
 * @throws ERR_BAD_ARGUMENT or ERR_TOO_LARGE if it cannot join them.
 */
function checkJoinable(job: Job, earlier: Entries): boolean {
  const { options, runner, worker } = job;
  const other = findOther(job, earlier);
  if (other !== undefined) {
    const conflict = `"${runner.shownPath}" with ${describeDivision(worker)}: the running worker "${other.name}" uses ${describeDivision(other)}`;
    if (hasSameCheckpoints(worker, other))
      warn(
        `This worker stands by to share ${conflict}; it takes over when all such workers have left`,
      );
    else if (options.convert === undefined)
      throw new ClusterError(
        'ERR_BAD_ARGUMENT',
        `Cannot share ${conflict}; pass the same, or pass the option "convert" to take over when the old workers have left`,
      );
    return false;
  }
  const names = new Set([worker.name, ...earlier.map(([, { name }]) => name)]);
  if (names.size <= limits.shareWorkersMax) return true;
  throw new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot share "${runner.shownPath}": it has ${limits.shareWorkersMax} workers, which is the limit; divide the job`,
  );
}
