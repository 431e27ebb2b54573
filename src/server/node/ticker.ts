import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { Timing } from './options.ts';

/** Longer sleeps would delay the timeouts of requests, and hide stalls. */
const idleSleepMsMax = 100;
/** Longer batches would make the election timeout too coarse. */
const electionTimeoutFractionMax = 1 / 5;
/** A process that is this late is short of time. Single ticks keep its stalls out of Raft's timeouts. */
const lateMsMin = 20;

type TickerOwner = {
  /** `sleepMs` is the time until the next call, unless the node becomes busy. */
  readonly onTicks: (count: number, sleepMs: number) => void;
  /** Returns the number of ticks to the next deadline, once `dueCount` ticks have been taken. */
  readonly countTicksToDeadline: (dueCount: number) => number;
};

/**
 * Produces a node's ticks. A node takes several at once, because wake-ups are most of its CPU time at a
 * low rate of requests. It takes them singly while it is busy: when a retry or an election depends on their precision.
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
    const sleepMs = count * this.#timing.tickMs;
    const lateAtMs = this.#clock.now() + sleepMs + lateMsMin;
    this.#timer = this.#clock.after(sleepMs, () => {
      const isLate = this.#clock.now() >= lateAtMs;
      this.#ticksUntilIdle = isLate
        ? this.#timing.electionTimeoutTicks
        : this.#ticksUntilIdle - count;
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
