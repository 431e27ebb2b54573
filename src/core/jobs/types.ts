/** The state of a job. `JobStatus.advice` explains it. */
export type JobState =
  | 'waiting'
  | 'running'
  | 'done'
  | 'failing'
  | 'stuck'
  | 'overdue'
  | 'interrupted'
  | 'no process'
  | 'damaged';

/** The states that each kind of job can have, except `done`. */
export const statesByKind: Readonly<Record<JobStatus['kind'], readonly JobState[]>> = {
  schedule: ['waiting', 'running', 'failing', 'stuck', 'overdue', 'no process', 'damaged'],
  once: ['running', 'failing', 'interrupted', 'damaged'],
  share: ['running', 'failing', 'no process'],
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

/** The result of `Job.status`. All times are Unix times in milliseconds. */
export type JobStatus = {
  readonly path: string;
  readonly kind: 'schedule' | 'once' | 'share';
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
};

export type JobFile = {
  readonly path: string;
  readonly created: number;
  readonly revision: number;
  readonly lease: number;
  readonly by?: { readonly time: number } | null;
  text(): string;
};

/** Calls `visit` with each readable file that matches an absolute glob, in the order of their paths. */
export type JobSource = (glob: string, visit: (file: JobFile) => void) => Promise<unknown>;
