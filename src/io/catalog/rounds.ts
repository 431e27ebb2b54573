import type { Clock, Timer } from '../interfaces/index.ts';

/** The delay that merges a burst of changes into one response. */
const settleMs = 25;
/** The interval for noticing changes without a notification: expiry and changed permissions. */
const pollMs = 1000;
/** After a round, the next one waits this many times its duration, but at most `pollMs`. */
const pauseFactor = 3;

/** Decides when blocking queries evaluate their results again. They all do so in one round. */
export class Rounds {
  readonly #clock: Clock;
  readonly #run: () => Promise<void>;
  readonly #hasWaiters: () => boolean;
  #timer: Timer | null = null;
  #dueMs = Number.POSITIVE_INFINITY;
  #pausedUntilMs = 0;
  #isRunning = false;
  #hasChanged = false;

  /** @param run Runs one round. It must not reject. */
  constructor(clock: Clock, run: () => Promise<void>, hasWaiters: () => boolean) {
    this.#clock = clock;
    this.#run = run;
    this.#hasWaiters = hasWaiters;
  }

  notify(): void {
    this.#hasChanged = true;
    this.schedule();
  }

  /** Call it after a change of `hasWaiters`. */
  schedule(): void {
    if (this.#isRunning) return;
    const nowMs = this.#clock.now();
    const soonMs = Math.max(nowMs + settleMs, this.#pausedUntilMs);
    const dueMs = this.#hasChanged ? soonMs : nowMs + pollMs;
    if (this.#hasWaiters() && dueMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = this.#hasWaiters() ? dueMs : Number.POSITIVE_INFINITY;
    if (this.#hasWaiters())
      this.#timer = this.#clock.after(dueMs - nowMs, () => void this.#start());
  }

  async #start(): Promise<void> {
    const startMs = this.#clock.now();
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#hasChanged = false;
    this.#isRunning = true;
    await this.#run();
    const nowMs = this.#clock.now();
    this.#pausedUntilMs = nowMs + Math.min(pollMs, (nowMs - startMs) * pauseFactor);
    this.#isRunning = false;
    this.schedule();
  }
}
