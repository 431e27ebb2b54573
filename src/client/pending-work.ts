import type { Clock } from '../io/interfaces/index.ts';

/** Counts the requests and multi-request operations in progress, so that `close` can wait for them. */
export class PendingWork {
  readonly #clock: Clock;
  #count = 0;
  #onIdle: (() => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isIdle(): boolean {
    return this.#count === 0;
  }

  begin(): void {
    this.#count++;
  }

  end(): void {
    if (--this.#count === 0) this.#onIdle?.();
  }

  async track<T>(work: () => Promise<T>): Promise<T> {
    this.begin();
    try {
      return await work();
    } finally {
      this.end();
    }
  }

  /** Resolves when no work is in progress, or after `timeoutMs`. Call it at most once. */
  drain(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(timeoutMs, resolve);
      // Check a loop iteration later, because the caller of a finished request may send its next one.
      this.#onIdle = () =>
        this.#clock.soon(() => {
          if (this.#count > 0) return;
          timer.cancel();
          resolve();
        });
      this.#onIdle();
    });
  }
}
