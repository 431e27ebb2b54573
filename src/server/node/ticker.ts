import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { Timing } from './options.ts';

/** Longer sleeps would delay the timeouts of requests, and hide stalls. */
const idleSleepMsMax = 100;
/** Longer batches would make the election timeout too coarse. */
const electionTimeoutFractionMax = 1 / 5;

type TickerOwner = {
  /** `sleepMs` is the time until the next call, unless the node becomes busy. */
  readonly onTicks: (count: number, sleepMs: number) => void;
  /** Returns the number of ticks to the next deadline, once `dueCount` ticks have been taken. */
  readonly countTicksToDeadline: (dueCount: number) => number;
};

/**
 * Produces a node's ticks. An idle node takes several at once, because waking up is most of its CPU
 * time. A busy one takes them singly, because retries and elections depend on their precision.
 */
export class Ticker {
  readonly #clock: Clock;
  readonly #timing: Timing;
  readonly #owner: TickerOwner;
  readonly #idleBatchTicksMax: number;
  #timer: Timer | null = null;
  #scheduledTicks = 1;
  #ticksUntilIdle: number;

  constructor(clock: Clock, timing: Timing, owner: TickerOwner) {
    this.#clock = clock;
    this.#timing = timing;
    this.#owner = owner;
    this.#idleBatchTicksMax = Math.min(
      timing.heartbeatTicks,
      timing.electionTimeoutTicks * electionTimeoutFractionMax,
      idleSleepMsMax / timing.tickMs,
    );
    this.#ticksUntilIdle = timing.electionTimeoutTicks;
  }

  start(): void {
    this.#schedule(1);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Ticks singly from now on, for at least an election timeout. */
  markBusy(): void {
    this.#ticksUntilIdle = this.#timing.electionTimeoutTicks;
    if (this.#scheduledTicks === 1 || this.#timer === null) return;
    this.#timer.cancel();
    this.#schedule(1);
  }

  #schedule(count: number): void {
    this.#scheduledTicks = count;
    this.#timer = this.#clock.after(count * this.#timing.tickMs, () => {
      this.#ticksUntilIdle -= count;
      const next = this.#ticksUntilIdle > 0 ? 1 : this.#countIdleBatch(count);
      this.#schedule(next);
      this.#owner.onTicks(count, next * this.#timing.tickMs);
    });
  }

  #countIdleBatch(dueCount: number): number {
    const count = Math.min(this.#idleBatchTicksMax, this.#owner.countTicksToDeadline(dueCount));
    return Math.max(1, Math.floor(count));
  }
}
