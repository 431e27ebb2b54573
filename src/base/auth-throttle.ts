import { backoffMs } from './backoff.ts';
import { limits } from './limits.ts';

type AuthFailures = {
  /** The number of failures since this address's record last expired. */
  count: number;
  lastFailureAtMs: number;
  /** When each delayed response is due. Past times are dropped on the next failure. */
  responsesDueAtMs: number[];
};

/**
 * Slows down brute-force attacks on secrets. Each remote address is throttled separately, so other
 * clients are unaffected.
 *
 * The response to a wrong secret is delayed with capped exponential backoff. While
 * `limits.wrongSecretsPendingMax` responses are pending, no secret from that address is checked. A
 * correct secret does not reset the delay, or a client with one secret could guess another at full
 * speed.
 *
 * The caller owns the timers, at most one per connection. This class tracks at most
 * `limits.wrongSecretAddressesMax` addresses.
 */
export class AuthThrottle {
  readonly #failuresByAddress = new Map<string, AuthFailures>();

  /** Returns true if a secret from `address` may be checked now. */
  mayTry(address: string, nowMs: number): boolean {
    const record = this.#failuresByAddress.get(toThrottleKey(address));
    if (record === undefined) return true;
    return (
      record.responsesDueAtMs.filter((until) => until > nowMs).length <
      limits.wrongSecretsPendingMax
    );
  }

  /**
   * Records a wrong secret from `address` and returns how long to delay the response, in
   * milliseconds.
   */
  recordFailure(address: string, nowMs: number): number {
    const key = toThrottleKey(address);
    const before = this.#failuresByAddress.get(key);
    const fresh =
      before === undefined || nowMs - before.lastFailureAtMs > limits.wrongSecretResetMs;
    const count = fresh ? 1 : before.count + 1;
    const delayMs = backoffMs(count - 1, limits.wrongSecretMsMin, limits.wrongSecretMsMax);
    const pending = (before?.responsesDueAtMs ?? []).filter((until) => until > nowMs);
    pending.push(nowMs + delayMs);
    // Delete first, so that the map stays ordered by last failure.
    this.#failuresByAddress.delete(key);
    this.#failuresByAddress.set(key, { count, lastFailureAtMs: nowMs, responsesDueAtMs: pending });
    if (this.#failuresByAddress.size > limits.wrongSecretAddressesMax) this.#evictOldest();
    return delayMs;
  }

  get trackedAddressCount(): number {
    return this.#failuresByAddress.size;
  }

  #evictOldest(): void {
    for (const key of this.#failuresByAddress.keys()) {
      this.#failuresByAddress.delete(key);
      return;
    }
  }
}

/** Converts an IPv4-mapped IPv6 address to plain IPv4. */
export const unmapIpv4Address = (address: string): string =>
  address.replace(/^::ffff:(?=[0-9.]+$)/i, '');

/** Groups IPv6 addresses by /64 prefix, because one machine can use a whole /64. */
export function toThrottleKey(given: string): string {
  const address = unmapIpv4Address(given);
  if (!address.includes(':')) return address;
  const [head = '', tail = ''] = address.split('::');
  const groups = head === '' ? [] : head.split(':');
  const missing = address.includes('::')
    ? 8 - groups.length - (tail === '' ? 0 : tail.split(':').length)
    : 0;
  for (let i = 0; i < missing; i++) groups.push('0');
  return groups.slice(0, 4).join(':');
}
