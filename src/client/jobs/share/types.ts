import type { ShareWorker } from '../../../core/locks/index.ts';
import type { CallOptions } from '../../common/index.ts';
import type { FileContent } from '../../data/index.ts';
import type { Lock } from '../../locks/index.ts';
import type { Runner } from '../runner.ts';
import type { JobDeps, JobOptions } from '../types.ts';

/** One shard of a job, for one run of its task. */
export type NamedShard = Pick<Lock, 'guard' | 'token'> & {
  /** The part of the file's path that `*` matched. In a job with a count, the id as text. */
  readonly name: string;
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
  /** Reports progress, as `save` does, and restarts `progressTimeoutMs`. */
  readonly progress: () => void;
};

/** One shard of a job with a count. */
export type Shard = NamedShard & {
  /** From 0 to one below the job's count. */
  readonly id: number;
};

/** The work on one shard. It must run until `shard.signal` is aborted, and then return. */
export type ShardTask = (shard: Shard) => unknown;

type NewCheckpoints = Iterable<readonly [shard: number | string, checkpoint: Uint8Array | string]>;

/**
 * Returns the new shards' checkpoints, given the old ones by `shard.name`. `count` is the old count, or `null`
 * for shards by name. It may be called again after a crash.
 */
export type CheckpointConverter = (
  checkpoints: ReadonlyMap<string, FileContent>,
  count: number | null,
) => NewCheckpoints | PromiseLike<NewCheckpoints>;

/** The options of `Namespace.share`. */
export type ShareOptions<ShardId = number> = JobOptions & {
  /** Identifies this worker across restarts. A second worker with the same name stands by. Unique by default. */
  readonly name?: string;
  /** How long this worker's shards wait for its return before they move. It requires a `name`. */
  readonly restartMs?: number;
  /** Fences a shard whose task has not returned this long after its signal. By default there is no limit. */
  readonly stopTimeoutMs?: number;
  /** Fences and moves a shard whose task calls neither `save` nor `progress` for this long. By default there is no limit. */
  readonly progressTimeoutMs?: number;
  /** Allows a change of the count, or between a count and `each`. This worker stands by until the old ones have left. */
  readonly convert?: CheckpointConverter;
  /**
   * Called with each error that the worker survives. `shard` is the id or the name, or `null` for an error that
   * concerns the whole worker. By default, those that no outage explains are process warnings.
   */
  readonly onRetry?: (error: unknown, shard: ShardId | null) => void;
};

/** One call of `share`. */
export type Job = JobDeps & {
  readonly runner: Runner;
  readonly path: string;
  /** The glob of the files that have a shard each, in the caller's namespace. */
  readonly each: string | null;
  readonly worker: ShareWorker;
  readonly task: ShardTask;
  readonly options: ShareOptions<number | string> & { readonly lengthMs: number };
};
