/** The state of a job. `JobStatus.advice` explains it. */
export type JobState =
  | 'waiting'
  | 'running'
  | 'done'
  | 'failing'
  | 'stuck'
  | 'overdue'
  | 'behind'
  | 'interrupted'
  | 'no process'
  | 'damaged';

/** The states that each kind of job can have, except `done`. */
export const statesByKind: Readonly<Record<JobStatus['kind'], readonly JobState[]>> = {
  schedule: ['waiting', 'running', 'failing', 'stuck', 'overdue', 'no process', 'damaged'],
  once: ['running', 'failing', 'interrupted', 'damaged'],
  share: ['running', 'failing', 'no process'],
  queue: ['waiting', 'running', 'failing', 'behind', 'no process'],
};

/** How a run ended. All times are Unix times in milliseconds. */
export type JobResult = {
  /** The name of its process. */
  readonly worker: string;
  /** The time of the schedule that it was for. `null` for a manual run and for `once`. */
  readonly dueMs: number | null;
  readonly endedMs: number;
  /** The error of its function, with secrets masked. `null` if it has succeeded. */
  readonly error: string | null;
};

/** The numbers of a queue's jobs. */
export type QueueStatus = {
  /** Those that are due, and have not started. */
  readonly waiting: number;
  /** Those that await their delay or a retry. Only a worker makes them waiting. */
  readonly delayed: number;
  readonly running: number;
  readonly failed: number;
  /** The Unix time in milliseconds since which the oldest job could have started, or `null` if none could. */
  readonly oldestDueMs: number | null;
};

/** The result of `Job.status`. All times are Unix times in milliseconds. */
export type JobStatus = {
  readonly path: string;
  readonly kind: 'schedule' | 'once' | 'share' | 'queue';
  readonly state: JobState;
  /** False in the states `waiting`, `running` and `done`. */
  readonly needsAttention: boolean;
  /** A sentence that explains the state, and says what to do. */
  readonly advice: string;
  /** The expression and its zone, such as `0 3 * * * UTC`. */
  readonly schedule: string | null;
  /** The names of the connected processes. `null` if a schedule may have processes of 0.11.0, which do not announce themselves. */
  readonly processes: readonly string[] | null;
  /** The attempt that is in progress. */
  readonly running: { readonly worker: string; readonly sinceMs: number | null } | null;
  /** How often the unfinished time of a schedule has started. For `share`, the failures of its worst shard. */
  readonly attempts: number;
  /** When a failed time is tried again. */
  readonly retryMs: number | null;
  /** The next time of a schedule. It is `null` while that time has come, and has not started. */
  readonly nextMs: number | null;
  readonly lastSuccess: JobResult | null;
  readonly lastFailure: JobResult | null;
  /** The latest time of a schedule that started and never succeeded. */
  readonly givenUp: JobResult | null;
  /** `null` for the other kinds. The workers of a queue are its `processes`. */
  readonly queue: QueueStatus | null;
};

export type JobFile = {
  readonly path: string;
  readonly created: number;
  readonly revision: number;
  readonly lease: number;
  readonly by?: { readonly time: number } | null;
  text(): string;
};

export type JobSource = {
  /** Calls `visit` with each readable file that matches an absolute glob, in the order of their paths. */
  readonly walk: (glob: string, visit: (file: JobFile) => void) => Promise<unknown>;
  /** Returns the number of a directory's names, or the time of a file. */
  readonly stat: (
    path: string,
  ) => Promise<{ readonly count?: number; readonly writtenMs?: number | undefined } | null>;
  /** Returns the names that follow `after`. A missing directory has none. */
  readonly list: (directory: string, after: string | undefined, limit: number) => Promise<string[]>;
  /** How many listings one queue may cost. */
  readonly listingsMax: number;
};
