import { ClusterError, evictOldest, isMismatch, limits } from '../../base/index.ts';

/** The addresses that a client has dialled since it lost its connection, and why each failed. */
export class DialFailures {
  /** `null` until the first attempt at that address fails. */
  readonly #errorByAddress = new Map<string, ClusterError | null>();

  recordAttempt(address: string): void {
    if (this.#errorByAddress.has(address)) return;
    evictOldest(this.#errorByAddress, limits.membersMax);
    this.#errorByAddress.set(address, null);
  }

  recordFailure(address: string, error: ClusterError): void {
    if (this.#errorByAddress.has(address)) this.#errorByAddress.set(address, error);
  }

  clear(): void {
    this.#errorByAddress.clear();
  }

  /** Adds the other addresses to the error of an unreachable one. Any other error explains more by itself. */
  extend(failure: ClusterError): ClusterError {
    if (failure.code !== 'ERR_UNREACHABLE' || isMismatch(failure.message)) return failure;
    const errors = [...this.#errorByAddress].sort(([a], [b]) => (a < b ? -1 : 1));
    if (errors.length < 2) return failure;
    const messages = errors.map(
      ([address, error]) => error?.message ?? `Cannot reach ${address}: no response`,
    );
    const message = messages.join('; ').replaceAll('; Cannot reach ', '; ');
    return new ClusterError('ERR_UNREACHABLE', message, { cause: failure.cause });
  }
}
