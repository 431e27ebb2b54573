import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { Timing } from './options.ts';

/** Longer sleeps would delay the timeouts of requests, and hide stalls. */
const sleepMsMax = 100;
/** Longer batches would make the election timeout too coarse. */
const electionTimeoutFractionMax = 1 / 5;
/** A process that is this late is short of time. Single ticks keep its stalls out of Raft's timeouts. */
const lateMsMin = 20;

type TickerOwner = {
  /** `sleepMs` is the time until the next call, unless `tickSingly` is called. */
  readonly onTicks: (count: number, sleepMs: number) => void;
  /** Returns the number of ticks to the next deadline, once `dueCount` ticks have been taken. */
  readonly countTicksToDeadline: (dueCount: number) => number;
};

/**
 * Produces a node's ticks. A node takes several at once, because wake-ups are most of its CPU time at a
 * low rate of requests. It takes them singly while a retry or an election depends on their precision.
 */
export class Ticker {
  readonly #clock: Clock;
  readonly #timing: Timing;
  readonly #owner: TickerOwner;
  readonly #batchTicksMax: number;
  #timer: Timer | null = null;
  #scheduledTicks = 1;
  #singleTicksLeft: number;

  constructor(clock: Clock, timing: Timing, owner: TickerOwner) {
    this.#clock = clock;
    this.#timing = timing;
    this.#owner = owner;
    this.#batchTicksMax = Math.min(
      timing.heartbeatTicks,
      timing.electionTimeoutTicks * electionTimeoutFractionMax,
      sleepMsMax / timing.tickMs,
    );
    this.#singleTicksLeft = timing.electionTimeoutTicks;
  }

  start(): void {
    this.#schedule(1);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Ticks singly from now on, for at least an election timeout. */
  tickSingly(): void {
    this.#singleTicksLeft = this.#timing.electionTimeoutTicks;
    if (this.#scheduledTicks === 1 || this.#timer === null) return;
    this.#timer.cancel();
    this.#schedule(1);
  }

  #schedule(count: number): void {
    this.#scheduledTicks = count;
    const sleepMs = count * this.#timing.tickMs;
    const lateAtMs = this.#clock.now() + sleepMs + lateMsMin;
    this.#timer = this.#clock.after(sleepMs, () => {
      const isLate = this.#clock.now() >= lateAtMs;
      this.#singleTicksLeft = isLate
        ? this.#timing.electionTimeoutTicks
        : this.#singleTicksLeft - count;
      const next = this.#singleTicksLeft > 0 ? 1 : this.#countBatch(count);
      this.#schedule(next);
      this.#owner.onTicks(count, next * this.#timing.tickMs);
    });
  }

  #countBatch(dueCount: number): number {
    const count = Math.min(this.#batchTicksMax, this.#owner.countTicksToDeadline(dueCount));
    return Math.max(1, Math.floor(count));
  }
}
