import { ClusterError, type Prng } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { retryDelayMs } from './retry-delay.ts';

type Key = string | symbol;
type Attempt = () => Promise<unknown>;

/**
 * Retries the requests that remove a client's state from the cluster, such as a lock's file or a lease, until the
 * cluster responds or the client is closed. The client's clock cannot tell when a retry has become unnecessary: a new
 * leader extends every lease, and another process may renew it.
 */
export class Cleanups {
  readonly #deps: { readonly clock: Clock; readonly prng: Prng };
  #stopController = new AbortController();
  readonly #retryingKeys = new Set<Key>();

  constructor(deps: { readonly clock: Clock; readonly prng: Prng }) {
    this.#deps = deps;
  }

  /**
   * Returns the result of `first`. If that fails temporarily, `retry` is repeated in the background, so it must be
   * idempotent. Cleanups with the same `key` share one series of retries.
   */
  async runWithBackgroundRetries(key: Key, first: Attempt, retry: Attempt = first): Promise<void> {
    const { signal } = this.#stopController;
    try {
      await first();
    } catch (error) {
      if (isTemporaryCleanupError(error) && !this.#retryingKeys.has(key))
        void this.#retry(key, retry, signal);
      throw error;
    }
  }

  close(): void {
    this.#stopController.abort();
  }

  /** Ends the current retries, but allows later ones. */
  cancelAll(): void {
    this.#stopController.abort();
    this.#stopController = new AbortController();
  }

  async #retry(key: Key, attempt: Attempt, signal: AbortSignal): Promise<void> {
    const { clock, prng } = this.#deps;
    this.#retryingKeys.add(key);
    for (let failures = 0; !signal.aborted; failures++) {
      await pause(clock, retryDelayMs(failures, prng), signal);
      if (signal.aborted || !(await attempt().then(() => false, isTemporaryCleanupError))) break;
    }
    this.#retryingKeys.delete(key);
  }
}

const temporaryCodes: ReadonlySet<string> = new Set([
  'ERR_CANCELLED',
  'ERR_DISK_FULL',
  'ERR_QUOTA_EXCEEDED',
  'ERR_COMPACTED',
]);

const isTemporaryCleanupError = (error: unknown): boolean =>
  error instanceof ClusterError &&
  (error.retry !== 'never' || error.effect === 'unknown' || temporaryCodes.has(error.code));
