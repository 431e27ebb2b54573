import type { ClusterError } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';

/**
 * Tracks whether a client with `failFast` has tried every address in vain. A lost connection alone
 * is not an outage, because another node usually responds at once.
 */
export class Outage {
  /** Called after each round in which every address failed. */
  readonly listeners = new Set<() => void>();
  readonly #waiters = new Set<() => void>();
  #failure: ClusterError | null = null;

  /** The reason for the outage, or `null` if there is none. */
  get failure(): ClusterError | null {
    return this.#failure;
  }

  report(failure: ClusterError): void {
    this.#failure = failure;
    for (const listener of this.listeners) listener();
  }

  end(): void {
    this.#failure = null;
    for (const waiter of this.#waiters) waiter();
  }

  /**
   * Resolves when there is no outage, or `signal` aborts. A loop that retries without a delay must
   * await this, because its requests fail at once.
   */
  readonly waitForEnd = (signal: AbortSignal | undefined): Promise<void> =>
    new Promise((resolve) => {
      if (this.#failure === null) return resolve();
      const finish = (): void => {
        this.#waiters.delete(finish);
        offAbort(signal, finish);
        resolve();
      };
      this.#waiters.add(finish);
      onAbort(signal, finish);
    });
}
