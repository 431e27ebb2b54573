import { ClusterError, limits, rethrowAsPartial } from '../../base/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import {
  checkAbsolute,
  checkDuration,
  checkFunction,
  checkLeaseLength,
  checkString,
  warnEachTime,
} from '../common/index.ts';
import { defaultLengthMs, type Holder, type Lock, type QueueEntry } from '../locks/index.ts';
import { isOutage, isSurvivable, isTemporary, retryDelayMs } from '../transport/index.ts';
import { describeFailure } from './describe-failure.ts';
import { measureStalls } from './stall.ts';
import type { JobDeps, JobOptions } from './types.ts';

export type RunnerOptions = JobOptions & {
  readonly runTimeoutMs?: number;
  readonly onRetry?: ((error: unknown, ...shard: string[]) => unknown) | undefined;
};

/** An error that the job survives. */
export type Setback = {
  readonly error: unknown;
  /** An outage explains the error, so it is no warning. */
  readonly isOutage?: boolean;
};

/** One of a job's loops. By default it is the main one, which ends with the job. */
export type Loop = { readonly signal?: AbortSignal; readonly shard?: string };

/** @throws TypeError, RangeError or ERR_BAD_PATH. */
export function checkJobArguments(
  path: string,
  work: unknown,
  options: Omit<RunnerOptions, 'onRetry'> & { readonly onRetry?: unknown },
): void {
  checkString(path, 'path');
  checkAbsolute(path);
  checkFunction(work, 'task');
  const { lengthMs, onRetry, runTimeoutMs } = options;
  if (lengthMs !== undefined) checkLeaseLength(lengthMs, 'lengthMs');
  if (runTimeoutMs !== undefined) checkDuration(runTimeoutMs, 'runTimeoutMs');
  if (onRetry !== undefined) checkFunction(onRetry, 'onRetry option');
}

/** One call of `lead`, `once`, `schedule`, `share` or `work`, from its start until it stops or fails. */
export class Runner {
  readonly deps: JobDeps;
  /** The method that was called, such as `schedule`. */
  readonly kind: string;
  /** In the caller's namespace. */
  readonly path: string;
  /** The path in the whole tree, which an operator needs. */
  readonly shownPath: string;
  readonly options: RunnerOptions & { readonly lengthMs: number };
  /** Set once the job may have changed something, so that its errors have an unknown effect. */
  hasEffect = false;
  readonly #stop = new AbortController();
  #failure: { readonly error: unknown } | null = null;
  #lengthMs: number;

  constructor(deps: JobDeps, kind: string, path: string, options: RunnerOptions) {
    this.kind = kind;
    this.deps = deps;
    this.path = path;
    this.shownPath = deps.client.toAbsolute(path);
    this.#lengthMs = options.lengthMs ?? defaultLengthMs;
    this.options = { ...options, lengthMs: this.#lengthMs };
  }

  /** Aborted when the job ends: by the caller's signal, `drain`, `close`, `stop` or `fail`. */
  get stopped(): AbortSignal {
    return this.#stop.signal;
  }

  /** The length of the next lease. */
  get lengthMs(): number {
    return this.#lengthMs;
  }

  /** Runs the job's `main`, which must return once the job has stopped. @throws The job's first failure. */
  async run(main: () => Promise<void>): Promise<void> {
    const { drainSignal, holders } = this.deps;
    for (const cause of [this.options.signal, drainSignal])
      if (cause) forwardAbort(this.#stop, cause);
    try {
      await main();
    } catch (error) {
      this.fail(error);
    }
    this.stop();
    if (drainSignal.aborted) holders.interruptCallers();
    if (this.#failure === null) return;
    if (this.hasEffect) rethrowAsPartial(this.#failure.error);
    throw this.#failure.error;
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Stops the job, and makes its call reject. */
  fail(error: unknown): void {
    if (!(this.deps.connections.isClosed && isCausedByClose(error))) this.#failure ??= { error };
    this.stop();
  }

  /**
   * Calls `turn` until the loop ends, with a backoff after each setback.
   *
   * @throws An error of `turn` that waiting cannot remedy.
   */
  async repeat(turn: () => Promise<Setback | null>, loop: Loop = {}): Promise<void> {
    const { clock } = this.deps;
    const { signal = this.stopped } = loop;
    for (let failures = 0; !signal.aborted;) {
      const startedAtMs = clock.now();
      let setback: Setback | null;
      try {
        setback = await turn();
      } catch (error) {
        if (signal.aborted) return;
        setback = toSetback(error);
      }
      if (setback === null || clock.now() - startedAtMs > this.options.lengthMs) failures = 0;
      if (setback !== null) await this.backOff(setback, failures++, loop);
    }
  }

  /** Reports a setback, and waits. The delay grows with the number of `failures` before it. */
  async backOff(setback: Setback, failures: number, loop: Loop = {}): Promise<void> {
    const { clock, prng } = this.deps;
    this.report(setback, loop.shard);
    const delayMs = retryDelayMs(failures, prng, isTemporary(setback.error) ? 'outage' : 'failure');
    await pause(clock, delayMs, loop.signal ?? this.stopped);
  }

  report({ error, isOutage = false }: Setback, shard?: string): void {
    const { onRetry } = this.options;
    const subject = shard === undefined ? 'The job' : `Shard ${shard} of`;
    if (onRetry === undefined) {
      if (!isOutage) warnEachTime(`${subject} "${this.shownPath}": ${describeFailure(error)}`);
      return;
    }
    try {
      const result = onRetry(error, ...(shard === undefined ? [] : [shard]));
      Promise.resolve(result).catch((thrown: unknown) => this.fail(thrown));
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  /** Calls `work` under `lock`, and then releases that. `close` waits for both. */
  hold<T>(
    lock: Lock,
    work: (holder: Holder) => Promise<T>,
    release: () => Promise<void> = () => lock[Symbol.asyncDispose](),
  ): Promise<T> {
    const holder = { entry: lock as QueueEntry, what: `the job "${this.shownPath}"` };
    return this.deps.holders.run(holder, async () => {
      try {
        return await work(holder);
      } finally {
        await release();
      }
    });
  }

  /**
   * Measures until `signal` is aborted, and then reports a stall of the process if that has cost the lease.
   * Returns true in that case.
   *
   * With `adaptsLease`, the next lease outlasts such a stall, or the work would be repeated for ever. It has its
   * usual length again after a measurement without one.
   */
  async watchForStall(
    signal: AbortSignal,
    wasLost: () => boolean,
    adaptsLease = false,
  ): Promise<boolean> {
    const usualMs = this.options.lengthMs;
    const heldMs = this.#lengthMs;
    const { lastMs, longestMs } = await measureStalls(this.deps.clock, usualMs / 4, signal);
    if (longestMs < usualMs / 2) this.#lengthMs = usualMs;
    if (lastMs < heldMs / 2 || !wasLost()) return false;
    if (adaptsLease) this.#lengthMs = Math.min(3 * lastMs, limits.leaseLengthMsMax);
    const next = adaptsLease ? `, and the next one lasts ${this.#lengthMs} ms` : '';
    const text = `The process stalled for up to ${lastMs} ms, so its lease of ${heldMs} ms ended${next}; keep functions from blocking the event loop, or raise "lengthMs"`;
    this.report({ error: new ClusterError('ERR_LOCK_LOST', text, { effect: 'unknown' }) });
    return true;
  }
}

/** Converts the error of one of the job's own requests. @throws It, if waiting cannot remedy it. */
export function toSetback(error: unknown): Setback {
  if (!isSurvivable(error)) throw error;
  return { error, isOutage: isOutage(error) };
}

const isCausedByClose = (error: unknown): boolean =>
  error instanceof ClusterError && (error.code === 'ERR_STOPPED' || isTemporary(error));
