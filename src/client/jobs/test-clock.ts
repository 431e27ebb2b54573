// The interface between jobs and the clock of a test cluster. Another copy of the library may own that clock, so these
// types may only grow.

/** The state of a job that only time can give work. All times are those of the calendar. */
export type Rest = {
  /** When the job has work again. `Infinity` if it has none. */
  readonly untilMs: number;
  /** When it repeats a failed run. Only a later `advance` moves to this time, or a broken job would never let one end. */
  readonly retryAtMs?: number;
  /** The job's other processes only wait for this one. */
  readonly speaksForAll?: boolean;
};

/** A call of a job that a test's clock waits for. */
export type TimedJob = {
  /** The path in the whole tree. */
  readonly path: string;
  /** Returns `null` while the job has work. */
  readonly probe: () => Rest | null | Promise<Rest | null>;
  /** Called after the time has moved. `isDue` is true if it has reached a time of the job's `Rest`. */
  readonly wake: (isDue: boolean) => void;
  readonly isCutOff?: () => boolean;
};

/** The clock of a test cluster, as the clients in its process see it. */
export type TestClock = {
  /** How far the cluster's time is ahead of the machine's. */
  readonly aheadMs: number;
  /** Returns the function that removes the job again. */
  readonly join: (job: TimedJob) => () => void;
};
