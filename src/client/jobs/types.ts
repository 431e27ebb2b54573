import type { Prng } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { EventOptions, ListOptions, ReadOptions } from '../common/index.ts';
import type { FileStat, LeaseOptions } from '../data/index.ts';
import type {
  CampaignOptions,
  Leadership,
  Lock,
  LockHolders,
  LockOptions,
  QueueClient,
} from '../locks/index.ts';
import type { Diagnostics } from '../transport/index.ts';
import type { ProcessLeases } from './schedule/process-leases.ts';
import type { TestClock } from './test-clock.ts';

/** One attempt at the work of `once` or `schedule`. */
export type Run = Pick<Lock, 'guard' | 'token'> & {
  /** Aborted when the function should stop. A function that could have seen a request to stop is repeated. */
  readonly signal: AbortSignal;
};

/** The options that all jobs have. */
export type JobOptions = EventOptions & {
  /** How long another process waits to take over if this one dies. Defaults to 10,000 ms. */
  readonly lengthMs?: number;
};

/** The options of `Namespace.once`. */
export type OnceOptions = JobOptions & {
  /**
   * Aborts and fences a function that has run for this long. The run then fails with ERR_TIMEOUT. By default
   * there is no limit.
   */
  readonly runTimeoutMs?: number;
  /** Called with each error that the job survives. By default, those that no outage explains are process warnings. */
  readonly onRetry?: (error: unknown) => void;
};

/** Returns the first time of an expression after `afterMs`, or `null` if there is none. */
export type NextTime = (afterMs: number) => number | null;

/** The wall clock, and the parser of cron expressions. All times are Unix times in milliseconds. */
export type Calendar = {
  readonly nowMs: () => number;
  /** @throws TypeError for an invalid expression or zone. */
  readonly parse: (expression: string, timeZone: string) => NextTime;
  /** Returns the clock of the client's cluster, if that is a test cluster in this process. `nowMs` follows it. */
  readonly findTestClock?: () => TestClock | undefined;
};

type Fenced = Pick<Lock, 'guard'> & EventOptions;

/** The methods of a namespace that its jobs use. */
export type JobClient = QueueClient & {
  campaign(path: string, value: Uint8Array, options: CampaignOptions): Promise<Leadership>;
  delete(path: string, options: Fenced): Promise<number>;
  deleteTree(path: string, options: Fenced): Promise<number>;
  list(path: string, options: ListOptions): AsyncIterable<string>;
  lock(path: string, options: LockOptions): Promise<Lock>;
  revision(options: EventOptions): Promise<number>;
  set(
    path: string,
    body: Uint8Array | string,
    options: LeaseOptions & Partial<Fenced>,
  ): Promise<number>;
  stat(path: string, options: ReadOptions): Promise<FileStat | null>;
};

export type JobDeps = {
  readonly client: JobClient;
  readonly calendar: Calendar;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly connections: { readonly isClosed: boolean };
  readonly diagnostics: Diagnostics | null;
  readonly holders: LockHolders;
  /** Aborted by `drain` and `close`. */
  readonly drainSignal: AbortSignal;
  readonly processLeases: ProcessLeases;
  readonly processName: string;
};
