import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** The callers that wait for a state of a configuration. Closing it wakes them all. */
export class Waiters {
  readonly #closing: AbortSignal;
  readonly #checks = new Set<() => void>();

  constructor(closing: AbortSignal) {
    this.#closing = closing;
    onAbort(closing, this.wake);
  }

  readonly wake = (): void => {
    for (const check of this.#checks) check();
  };

  /** Returns false if `signal` is aborted, or the updates end, before `isDone` returns true. */
  waitUntil(isDone: () => boolean, signal?: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const check = (): void => {
        const result = isDone();
        if (!result && !this.#closing.aborted && signal?.aborted !== true) return;
        this.#checks.delete(check);
        offAbort(signal, check);
        resolve(result);
      };
      this.#checks.add(check);
      onAbort(signal, check);
      check();
    });
  }

  /** Like `waitUntil` with a timeout. A new signal would cost more than validating a small document. */
  async waitBriefly(
    isDone: () => boolean,
    clock: Clock,
    ms: number,
    signal?: AbortSignal,
  ): Promise<void> {
    let isLate = false;
    const timer = clock.after(ms, () => {
      isLate = true;
      this.wake();
    });
    await this.waitUntil(() => isLate || isDone(), signal);
    timer.cancel();
  }
}
