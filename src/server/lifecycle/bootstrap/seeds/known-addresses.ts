import { limits } from '../../../../base/index.ts';
import { type DialTarget, isIpv6Address } from '../../host-names.ts';
import { loadingReason } from '../../types.ts';
import type { DiscoveryResponse } from '../discovery.ts';

type KnownAddress = {
  /** The seed that resolved to the address, if any. */
  readonly seed: string | undefined;
  /** True if a node is known to have used the address. */
  readonly isUsed: boolean;
  readonly listedAtMs: number;
};

/** The addresses that lookups and nodes have recently listed. Any single answer may be partial. */
export class KnownAddresses {
  readonly #known = new Map<string, KnownAddress>();

  /** True if addresses may have been left out. */
  get isFull(): boolean {
    return this.#known.size >= limits.seedAddressesMax;
  }

  /** Adds an address that `seed` resolves to or, without `seed`, that a node advertises. */
  add(address: string, nowMs: number, seed?: string): void {
    const before = this.#known.get(address);
    if (before === undefined && this.isFull) return;
    const isUsed = seed === undefined || before?.isUsed === true;
    this.#known.set(address, { seed: seed ?? before?.seed, isUsed, listedAtMs: nowMs });
  }

  evictUnlisted(nowMs: number): void {
    for (const [address, { listedAtMs }] of this.#known)
      if (nowMs - listedAtMs >= limits.seedMemoryMs) this.#known.delete(address);
  }

  /** A resolved address is dialled under its seed's name, which a certificate must match. */
  listTargets(): DialTarget[] {
    return [...this.#known].map(([via, { seed = via }]) =>
      seed === via ? { address: via } : { address: seed, via },
    );
  }

  /**
   * Returns true if `address` is silent because dual-stack hosts listen in one family only: its seed
   * has at least as many addresses in the other family, and all of those responded.
   */
  isInUnusedFamily(address: string, responses: ReadonlyMap<string, DiscoveryResponse>): boolean {
    const [entry, response] = [this.#known.get(address), responses.get(address)];
    if (entry?.isUsed !== false || response?.kind !== 'failed') return false;
    const { code, message } = response.error;
    if (code !== 'ERR_UNREACHABLE' || message.includes(loadingReason)) return false;
    const all = [...this.#known].flatMap(([at, { seed }]) => (seed === entry.seed ? at : []));
    const others = all.filter((at) => isIpv6Address(at) !== isIpv6Address(address));
    return (
      2 * others.length >= all.length &&
      others.every((at) => responses.get(at)?.kind === 'responded')
    );
  }
}
