// Implements `RunningCluster.advance`. It moves from one due time of a job to the next, and waits at each until all
// jobs rest again.
import { performance } from 'node:perf_hooks';
import { ClusterError, parseLongDuration, truncateForMessage } from '../../base/index.ts';
import {
  calendar,
  type Rest,
  setImmediate,
  setTimeout,
  type TestClock,
  type TimedJob,
} from '../../client/connect/routed/index.ts';
import type { AdvanceOptions } from './types.ts';

export type ClusterClockDeps = {
  /** Moves the nodes' time by `ms`, and resolves when their overdue files are deleted. */
  readonly skip: (ms: number) => Promise<void>;
  /** @throws if a job has a process that this clock cannot reach. */
  readonly checkProcesses: () => Promise<void>;
};

type Rests = ReadonlyMap<TimedJob, Rest>;

const advanceMsMax = 3660 * 86_400_000;
const settleTimeoutMs = 30_000;

export class ClusterClock implements TestClock {
  aheadMs = 0;
  readonly #deps: ClusterClockDeps;
  readonly #jobs = new Set<TimedJob>();
  #lastAdvance: Promise<unknown> = Promise.resolve();

  constructor(deps: ClusterClockDeps) {
    this.#deps = deps;
  }

  readonly join = (job: TimedJob): (() => void) => {
    this.#jobs.add(job);
    return () => void this.#jobs.delete(job);
  };

  readonly nowMs = (): number => calendar.nowMs() + this.aheadMs;

  /** Concurrent calls run one after the other. */
  readonly advance = async (duration: string, options: AdvanceOptions = {}): Promise<void> => {
    const ms = parseAdvance(duration);
    const { timeoutMs = settleTimeoutMs } = options;
    if (!(timeoutMs > 0))
      throw new RangeError(`The timeoutMs must be a positive number, not ${String(timeoutMs)}`);
    const done = this.#lastAdvance.then(() => this.#advance(ms, timeoutMs));
    this.#lastAdvance = done.catch(() => undefined);
    return done;
  };

  async #advance(ms: number, timeoutMs: number): Promise<void> {
    await this.#deps.checkProcesses();
    let rests = await this.#settle(timeoutMs);
    const endMs = this.nowMs() + ms;
    const earlier = new Set(rests.values());
    const toDueMs = (rest: Rest): number =>
      Math.min(rest.untilMs, (earlier.has(rest) && rest.retryAtMs) || Number.POSITIVE_INFINITY);
    for (let stopMs = 0; stopMs < endMs;) {
      stopMs = rests.values().reduce((first, rest) => Math.min(first, toDueMs(rest)), endMs);
      const skippedMs = Math.max(0, Math.ceil(stopMs - this.nowMs()));
      await this.#skip(skippedMs);
      const nowMs = this.nowMs();
      for (const job of this.#jobs) {
        const rest = rests.get(job);
        const isDue = rest !== undefined && toDueMs(rest) <= nowMs;
        // At the end, the others must shorten their timers.
        if (isDue || stopMs === endMs) job.wake(isDue);
      }
      rests = await this.#settle(timeoutMs);
    }
  }

  async #skip(ms: number): Promise<void> {
    await this.#deps.skip(ms);
    this.aheadMs += ms;
  }

  /** Waits until all jobs rest. It looks twice, because one job may give work to another that has just been probed. */
  async #settle(timeoutMs: number): Promise<Rests> {
    const deadlineMs = performance.now() + timeoutMs;
    for (let wasQuiet = false; ;) {
      const { busyPaths, rests } = await this.#probe();
      const [busyPath] = busyPaths;
      if (busyPath === undefined && wasQuiet) return rests;
      wasQuiet = busyPath === undefined;
      if (!wasQuiet && performance.now() > deadlineMs)
        throw new ClusterError(
          'ERR_TIMEOUT',
          `Cannot advance the time: the job "${busyPath}" has been busy for ${timeoutMs} ms; make its function return, or raise "timeoutMs"`,
          { effect: 'unknown' },
        );
      await new Promise((resolve) => (wasQuiet ? setImmediate(resolve) : setTimeout(resolve, 1)));
    }
  }

  async #probe(): Promise<{ readonly busyPaths: ReadonlySet<string>; readonly rests: Rests }> {
    const rests = new Map<TimedJob, Rest>();
    const busyPaths = new Set<string>();
    const reachable = [...this.#jobs].filter((job) => job.isCutOff?.() !== true);
    await Promise.all(
      reachable.map(async (job) => {
        const rest = await job.probe();
        if (rest === null) busyPaths.add(job.path);
        else rests.set(job, rest);
      }),
    );
    for (const [{ path }, rest] of rests) if (rest.speaksForAll) busyPaths.delete(path);
    return { busyPaths, rests };
  }
}

function parseAdvance(duration: unknown): number {
  const ms = typeof duration === 'string' ? parseLongDuration(duration) : null;
  if (ms !== null && ms <= advanceMsMax) return ms;
  const shown =
    typeof duration === 'string' ? `"${truncateForMessage(duration)}"` : String(duration);
  if (ms !== null) throw new RangeError(`advance() takes at most "3660d", not ${shown}`);
  throw new TypeError(`advance() takes a duration with a unit, such as "25h", not ${shown}`);
}
