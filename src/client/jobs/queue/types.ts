import type { CallOptions } from '../../common/index.ts';
import type { Operation } from '../../data/index.ts';
import type { OnceOptions, Run } from '../types.ts';

/** The options of one job of a queue. */
export type AddOptions = {
  /** Groups take turns, and `groupConcurrency` and `inSequence` apply to each. */
  readonly group?: string | undefined;
  /** The job is not added while another with this id is waiting, delayed or running. */
  readonly jobId?: string | undefined;
  /** The job starts no sooner than this, such as `'10m'`. At most 366 days. */
  readonly delay?: string | undefined;
  /** Like `delay`, in milliseconds. */
  readonly delayMs?: number | undefined;
};

/** The type of a value after it has been stored as JSON, in which a `Date` is a string. */
export type AsJson<Value> = Value extends { toJSON(): infer Json }
  ? Json
  : Value extends object
    ? { [Key in keyof Value]: AsJson<Value[Key]> }
    : Value;

/** One attempt at a job of a queue. */
export type QueueJob<Data = unknown> = {
  readonly data: AsJson<Data>;
  readonly group: string | undefined;
  readonly jobId: string | undefined;
  /** 1 at first, and one more after each attempt that has failed. */
  readonly attempt: number;
  /**
   * Aborted when the worker loses its lease, and after `runTimeoutMs`. A function that could have seen that is
   * repeated. `close` does not abort it.
   */
  readonly signal: AbortSignal;
  /** Holds until this attempt is over. Pass it as the `guard` of a write. */
  readonly guard: Run['guard'];
  /** A fencing token, which is higher than that of the job's earlier attempts. */
  readonly token: number;
};

/** The options of `Queue.work`. */
export type WorkOptions = OnceOptions & {
  /** How many jobs this worker runs at once, up to 10,000. Defaults to 1. */
  readonly concurrency?: number;
  /** How many jobs of one group all workers together run at once. By default there is no limit. */
  readonly groupConcurrency?: number;
  /** Runs the jobs of each group one at a time, and lets none overtake a job that awaits its retry. The jobs without a group count as one. */
  readonly inSequence?: boolean;
  /** After this many failures, a job is kept as failed. Defaults to 40, which take more than a day. */
  readonly attempts?: number;
  /** The delay before the first retry. It doubles with each further one. Defaults to 1,000 ms. */
  readonly backoffMs?: number;
  /** The delay at which the doubling ends. Defaults to an hour, or to `backoffMs` if that is longer. */
  readonly backoffMaxMs?: number;
};

/** A durable queue of jobs, whose data is JSON. */
export type Queue<Data = unknown> = {
  /**
   * Adds a job, and resolves once a majority has it on disk. Returns false if its `jobId` is in use.
   *
   * @throws TypeError if the data is not JSON; ERR_TOO_LARGE; ERR_QUOTA_EXCEEDED if the backlog is full; the
   * errors of `transact`. After an error with an unknown effect, the job may have been added.
   */
  readonly add: (data: Data, options?: AddOptions & CallOptions) => Promise<boolean>;
  /**
   * Returns the operations that add a job in a transaction of yours, in any namespace. Use them at once, because
   * the delay has begun. A `jobId` that is in use fails the transaction with ERR_REV_MISMATCH.
   *
   * @throws TypeError if the data is not JSON; ERR_TOO_LARGE.
   */
  readonly adding: (data: Data, options?: AddOptions) => Operation[];
  /**
   * Makes this process a worker, which calls `task` for each job that it is given. A job is done when `task`
   * returns, and is retried if it throws. The call outlasts any outage. When the signal is aborted, or the client
   * is drained or closed, it lets the running jobs finish, and resolves.
   *
   * @throws The errors of `lock` and `transact`, except those of an outage or a full quota or disk.
   */
  readonly work: (task: (job: QueueJob<Data>) => unknown, options?: WorkOptions) => Promise<void>;
};
