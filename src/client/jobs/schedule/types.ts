import type { OnceOptions, Run } from '../types.ts';
import type { CatchUp } from './due.ts';

/** One attempt at one time of a schedule. */
export type ScheduledRun = Run & {
  /** The time that this run is for. It is the same in each attempt. For a manual run, it is the start. */
  readonly due: Date;
  /** True if `Job.trigger` has requested this run. */
  readonly isManual: boolean;
};

/** The options of `Namespace.schedule`. */
export type ScheduleOptions = OnceOptions & {
  /** The zone of the expression, such as `Europe/Berlin`. Defaults to UTC. */
  readonly timeZone?: string;
  /** Which of the times that were missed still run: the `latest` (the default), `all`, or `none`. */
  readonly catchUp?: CatchUp;
};
