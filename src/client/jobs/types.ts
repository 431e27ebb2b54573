import type { Prng } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { EventOptions } from '../common/index.ts';
import type { Reading } from '../data/index.ts';
import type { Lock, LockOptions } from '../locks/index.ts';
import type { Calendar, CatchUp } from './schedule/due.ts';

/** One attempt at the work of `once` or `schedule`. */
export type Run = Pick<Lock, 'guard' | 'token'> & {
  /**
   * Aborted when the function should stop. If it has taken the signal and returns after the abort, the work
   * counts as unfinished, and is repeated.
   */
  readonly signal: AbortSignal;
};

/** One attempt at one time of a schedule. */
export type ScheduledRun = Run & {
  /** The time that this run is for. It is the same in each attempt. */
  readonly due: Date;
};

/** The options of `Namespace.once`. */
export type OnceOptions = EventOptions & {
  /** How long another process waits to take over if this one dies. Defaults to 10,000 ms. */
  readonly lengthMs?: number;
};

/** The options of `Namespace.schedule`. */
export type ScheduleOptions = OnceOptions & {
  /** The zone of the expression, such as `Europe/Berlin`. Defaults to UTC. */
  readonly timeZone?: string;
  /** Which of the times that were missed still run: the `latest` (the default), `all`, or `none`. */
  readonly catchUp?: CatchUp;
  /** Called with each error that the schedule survives. By default, those that no outage explains are process warnings. */
  readonly onRetry?: (error: unknown) => void;
};

export type RunDeps = {
  readonly client: {
    withLock<T>(path: string, work: (lock: Lock) => Promise<T>, options: LockOptions): Promise<T>;
    read(path: string, options?: EventOptions): Promise<Reading>;
    set(path: string, body: string, options: Pick<Lock, 'guard'>): Promise<number>;
  };
  readonly calendar: Calendar;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly drainSignal: AbortSignal;
  readonly processName: string;
};
