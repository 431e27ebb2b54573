import type { Clock } from '../../io/interfaces/index.ts';

/** Counts the requests and multi-request operations in progress, so that `close` can wait for them. */
export class PendingWork {
  readonly #clock: Clock;
  #count = 0;
  readonly #idleListeners = new Set<() => void>();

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
    if (--this.#count === 0) for (const check of this.#idleListeners) check();
  }

  async track<T>(work: () => Promise<T>): Promise<T> {
    this.begin();
    try {
      return await work();
    } finally {
      this.end();
    }
  }

  /** Resolves with true when no work is in progress, or with false after `timeoutMs`. */
  drain(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#idleListeners.delete(check);
        resolve(this.isIdle);
      };
      const timer = this.#clock.after(timeoutMs, finish);
      // Check a loop iteration later, because the caller of a finished request may send its next one.
      const check = (): void =>
        this.#clock.soon(() => {
          if (this.isIdle) finish();
        });
      this.#idleListeners.add(check);
      check();
    });
  }
}
