// Tells validations that take long, such as that of a large document, from those that have stalled.
import type { Clock } from '../../io/interfaces/index.ts';
import type { NextTurn } from './turns.ts';

/** A stall is counted in checks, so that a blocked or suspended process does not cause one. */
const checkMs = 500;

/** It has one waiter at a time. */
export class Progress {
  readonly #clock: Clock;
  readonly #nextTurn: NextTurn;
  #stepCount = 0;
  /** The validations that continue in the next iteration of the event loop. */
  #yieldingCount = 0;
  #onStep = (): void => undefined;

  constructor(clock: Clock, nextTurn: NextTurn) {
    this.#clock = clock;
    this.#nextTurn = nextTurn;
  }

  record(): void {
    this.#stepCount++;
    this.#onStep();
  }

  /** Counts as progress. */
  readonly nextTurn: NextTurn = async () => {
    this.#yieldingCount++;
    await this.#nextTurn().finally(() => this.#yieldingCount--);
    this.record();
  };

  /** Resolves once every validation has finished, or awaits its schema. */
  async waitUntilIdle(): Promise<void> {
    while (this.#yieldingCount > 0) await this.#nextTurn();
  }

  /** Returns false if there is no progress for `getStallMs()` before `isDone` returns true. Rejects if the updates end. */
  async waitUntil(isDone: () => boolean, getStallMs: () => number): Promise<boolean> {
    for (let stalledMs = 0; !isDone();) {
      if (stalledMs >= getStallMs()) return false;
      const before = this.#stepCount;
      await new Promise<void>((resolve) => {
        const timer = this.#clock.after(checkMs, resolve);
        this.#onStep = () => {
          if (!isDone()) return;
          timer.cancel();
          resolve();
        };
      });
      if (!isDone()) await this.#nextTurn();
      stalledMs = this.#stepCount === before ? stalledMs + checkMs : 0;
    }
    return true;
  }
}
