// A fake clock that only advances when a test tells it to.
import type { Clock, Timer } from '../../src/io/interfaces/index.ts';

type PendingTimer = { atMs: number; readonly order: number; readonly then: () => void };

/** Resolves once all pending microtasks have run. */
export const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/**
 * A clock that many nodes can share. `soon` callbacks run in rounds, like event loop iterations: a
 * callback scheduled in one round runs in the next.
 */
export class FakeClock implements Clock {
  #nowMs = 0;
  #order = 0;
  #pending: PendingTimer[] = [];
  #soon: (() => void)[] = [];

  readonly now = (): number => this.#nowMs;

  readonly after = (ms: number, then: () => void): Timer => {
    const armed = { atMs: this.#nowMs + Math.max(0, ms), order: this.#order++, then };
    this.#pending.push(armed);
    return {
      cancel: () => {
        const at = this.#pending.lastIndexOf(armed);
        if (at >= 0) this.#pending.splice(at, 1);
      },
    };
  };

  readonly soon = (then: () => void): void => {
    this.#soon.push(then);
  };

  /** Runs `soon` callbacks and microtasks until none are left. */
  async quiet(): Promise<void> {
    for (let rounds = 0; ; rounds++) {
      if (rounds > 10_000)
        throw new Error('callbacks are still being scheduled after 10,000 rounds');
      await settled();
      if (this.#soon.length === 0) return;
      this.turn();
    }
  }

  /** Runs the `soon` callbacks that are currently scheduled. */
  turn(): void {
    for (const then of this.#soon.splice(0)) then();
  }

  /** Runs rounds synchronously until no callbacks are left. Returns the number of rounds. */
  runAll(): number {
    let turns = 0;
    for (; this.#soon.length > 0; turns++) this.turn();
    return turns;
  }

  /** Runs one round of `soon` callbacks, for tests that inspect the state between rounds. */
  async round(): Promise<void> {
    await settled();
    this.turn();
    await settled();
  }

  /** Advances time by `ms`, firing each timer at its due time. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    await this.quiet();
    while (this.#fire(untilMs)) await this.quiet();
    this.#nowMs = untilMs;
  }

  /** Like `advance`, but only fires timers. Microtasks and `soon` callbacks do not run. */
  pass(ms: number): void {
    const untilMs = this.#nowMs + ms;
    while (this.#fire(untilMs));
    this.#nowMs = untilMs;
  }

  /** Advances to the next due timers and fires them. Returns false if none is due by `untilMs`. */
  #fire(untilMs: number): boolean {
    const next = this.#pending.reduce((min, { atMs }) => Math.min(min, atMs), Infinity);
    if (next > untilMs) return false;
    this.#nowMs = Math.max(this.#nowMs, next);
    const due = this.#pending.filter(({ atMs }) => atMs <= this.#nowMs);
    this.#pending = this.#pending.filter(({ atMs }) => atMs > this.#nowMs);
    for (const { then } of due.sort((a, b) => a.atMs - b.atMs || a.order - b.order)) then();
    return true;
  }

  /** Simulates a paused process: time passes, and then all overdue timers fire late. */
  async stall(ms: number): Promise<void> {
    this.jump(ms);
    await this.advance(0);
  }

  /** Advances time without firing any timer. */
  jump(ms: number): void {
    this.#nowMs += ms;
  }

  /**
   * Simulates a sleeping machine: time advances, and all timers are postponed by the same amount.
   */
  sleep(ms: number): void {
    this.jump(ms);
    for (const timer of this.#pending) timer.atMs += ms;
  }

  get timers(): number {
    return this.#pending.length;
  }
}
