import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { Timing } from './options.ts';

/** Longer sleeps would delay the expiry of leases and requests. */
const idleSleepMsMax = 50;

/**
 * Produces a node's ticks. An idle node takes several at once, because waking up is most of its CPU
 * time. A busy one takes them singly, because retries and elections depend on their precision.
 */
export class Ticker {
  readonly #clock: Clock;
  readonly #timing: Timing;
  readonly #onTicks: (count: number) => void;
  readonly #idleBatchTicks: number;
  #timer: Timer | null = null;
  #scheduledTicks = 1;
  #ticksUntilIdle: number;

  constructor(clock: Clock, timing: Timing, onTicks: (count: number) => void) {
    this.#clock = clock;
    this.#timing = timing;
    this.#onTicks = onTicks;
    const batch = Math.min(timing.heartbeatTicks / 2, idleSleepMsMax / timing.tickMs);
    this.#idleBatchTicks = Math.max(1, Math.floor(batch));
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
      this.#schedule(this.#ticksUntilIdle > 0 ? 1 : this.#idleBatchTicks);
      this.#onTicks(count);
    });
  }
}
