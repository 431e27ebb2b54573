import { ClusterError, limits } from '../../base/index.ts';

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

  get factor(): number {
    return this.#factor;
  }

  /** `usedFactor` was in force when the attempt started, so that parallel ones count once. */
  grow(usedFactor = this.#factor): void {
    this.#factor = Math.max(this.#factor, Math.min(2 * usedFactor, limits.joinTimeoutFactorMax));
  }

  /** Runs `query`, and grows if it times out. A refused connection is no reason to wait longer. */
  async observe<T>(query: () => Promise<T>): Promise<T> {
    const { factor } = this;
    try {
      return await query();
    } catch (error) {
      if (isTimeout(error)) this.grow(factor);
      throw error;
    }
  }
}
