import { ClusterError, evictOldest, limits } from '../../base/index.ts';

const isTimeout = (error: unknown): boolean =>
  error instanceof ClusterError &&
  (error.code === 'ERR_TIMEOUT' ||
    (error.code === 'ERR_UNREACHABLE' && /no (response|answer|connection)/.test(error.message)));

/**
 * Stretches the timeouts with which a node finds and joins its cluster. They start short, so that a
 * dead seed delays little, and double whenever they expire, so that a slow one is reached in the end.
 */
export class Patience {
  #factor = 1;
  /** The addresses whose last query failed without a timeout. */
  readonly #refusingAddresses = new Set<string>();

  get factor(): number {
    return this.#factor;
  }

  /** A query retries a refused connection until its timeout, which would delay each round of queries. */
  getFactorFor(address: string | undefined): number {
    return address !== undefined && this.#refusingAddresses.has(address) ? 1 : this.#factor;
  }

  /** `usedFactor` was in force when the attempt started, so that parallel ones count once. */
  grow(usedFactor = this.#factor): void {
    this.#factor = Math.max(this.#factor, Math.min(2 * usedFactor, limits.joinTimeoutFactorMax));
  }

  /** Runs `query`, and grows if it times out. A refused connection is no reason to wait longer. */
  async observe<T>(query: () => Promise<T>, address?: string): Promise<T> {
    const factor = this.getFactorFor(address);
    let isRefused = false;
    try {
      return await query();
    } catch (error) {
      if (isTimeout(error)) this.grow(factor);
      else isRefused = true;
      throw error;
    } finally {
      if (address !== undefined) this.#recordResult(address, isRefused);
    }
  }

  #recordResult(address: string, isRefused: boolean): void {
    const refusing = this.#refusingAddresses;
    refusing.delete(address);
    if (!isRefused) return;
    evictOldest(refusing, limits.peerAddressesMax);
    refusing.add(address);
  }
}
