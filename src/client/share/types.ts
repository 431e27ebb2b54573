import type { Prng } from '../../base/index.ts';
import type { ShareWorker } from '../../core/locks/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { FileContent } from '../data/bodies.ts';
import type { FollowedFiles } from '../data/follow.ts';
import type { LeaseOptions } from '../leases/lease.ts';
import type { LockHolders } from '../locks/holders.ts';
import type { Lock, QueueClient } from '../locks/queue.ts';
import type { CallOptions, EventOptions } from '../types.ts';

/** One shard of a job, for one run of its task. */
export type Shard = Pick<Lock, 'guard' | 'token'> & {
  /** From 0 to one below the job's count. */
  readonly id: number;
  /** Aborted when the task must return. */
  readonly signal: AbortSignal;
  /** The latest checkpoint at the start of this run, or `null` if there is none. */
  readonly checkpoint: FileContent | null;
  /**
   * Stores the checkpoint, and returns its revision. It also works while the task stops.
   *
   * @throws ERR_LOCK_LOST if this worker is no longer the owner; the errors of `set`.
   */
  readonly save: (checkpoint: Uint8Array | string, options?: CallOptions) => Promise<number>;
  /** Restarts `progressTimeoutMs`, as `save` does. It sends no request. */
  readonly progress: () => void;
};

/** The work on one shard. It must run until `shard.signal` is aborted, and then return. */
export type ShardTask = (shard: Shard) => unknown;

/** The options of `Namespace.share`. */
export type ShareOptions = EventOptions & {
  /** See `PlaceOptions.lengthMs`. */
  readonly lengthMs?: number;
  /** Identifies this worker across restarts. A second worker with the same name stands by. Unique by default. */
  readonly name?: string;
  /** How long this worker's shards wait for its return before they move. It requires a `name`. */
  readonly restartMs?: number;
  /** Fences a shard whose task has not returned this long after its signal. By default there is no limit. */
  readonly stopTimeoutMs?: number;
  /** Fences and moves a shard whose task calls neither `save` nor `progress` for this long. By default there is no limit. */
  readonly progressTimeoutMs?: number;
  /**
   * Called with each error that the worker survives. `shard` is `null` for one that concerns the whole
   * worker. By default, those that no outage explains are process warnings.
   */
  readonly onRetry?: (error: unknown, shard: number | null) => void;
};

/** One call of `share`. */
export type Job = {
  readonly client: QueueClient & {
    follow(glob: string, options: EventOptions): AsyncIterable<FollowedFiles>;
    set(
      path: string,
      body: Uint8Array | string,
      options: LeaseOptions & Pick<Lock, 'guard'>,
    ): Promise<number>;
  };
  readonly clock: Clock;
  readonly prng: Prng;
  readonly holders: LockHolders;
  readonly path: string;
  readonly worker: ShareWorker;
  readonly task: ShardTask;
  readonly options: ShareOptions & { readonly lengthMs: number };
  /** Aborted when the worker leaves for good. */
  readonly stopped: AbortSignal;
  /** Stops the worker, and makes the call reject. */
  readonly fail: (error: unknown) => void;
  /** Reports an error that the worker survives. */
  readonly report: (error: unknown, shard: number | null) => void;
};
