import { limits, type Prng } from '../base/index.ts';

/**
 * The addresses at which a client looks for nodes: the configured ones (never dropped), the members
 * that the cluster last reported, and those in the last node's hello. A client configured with one
 * address can therefore outlive that node.
 */
export class AddressBook {
  readonly #given: readonly string[];
  /** Preferred addresses. They are tried first, unless their last attempt failed. */
  readonly near: readonly string[];
  readonly #prng: Prng;
  #learnt: readonly string[] = [];
  /** The members listed by the last node. They may be outdated if that node lags. */
  #heard: readonly string[] = [];
  /**
   * The leader's address, as reported by a node. It is tried first until the attempt succeeds or
   * fails.
   */
  #preferred: string | null = null;
  /** The sequence number (from 1) of each address's last failure. Contains only known addresses. */
  readonly #failedAt = new Map<string, number>();
  #failures = 0;

  constructor(given: readonly string[], prng: Prng, near: readonly string[] = []) {
    this.near = [...new Set(near)];
    this.#given = [...new Set([...near, ...given])];
    this.#prng = prng;
  }

  /**
   * Returns all addresses, best first: those without a failure in random order, then the rest by
   * oldest failure.
   */
  inOrder(): string[] {
    const all = this.#shuffled([...new Set([...this.#given, ...this.#learnt, ...this.#heard])]);
    const failedAt = (address: string) => this.#failedAt.get(address) ?? 0;
    // The sort is stable, so addresses that compare equal stay shuffled.
    all.sort((a, b) => failedAt(a) - failedAt(b));
    const near = all.filter((address) => this.near.includes(address) && failedAt(address) === 0);
    return [...new Set([...(this.#preferred === null ? [] : [this.#preferred]), ...near, ...all])];
  }

  prefer(address: string): void {
    this.#preferred = address;
  }

  /**
   * Stores the cluster's member list, which replaces the last node's hints. An empty list, from a
   * node that knows no members, is ignored.
   */
  learn(addresses: readonly string[]): void {
    if (addresses.length === 0) return;
    this.#learnt = bounded(addresses);
    this.#heard = [];
    this.#forgetFailures();
  }

  /** Stores the members that a node listed, replacing the previous node's hints. */
  hear(addresses: readonly string[]): void {
    this.#heard = bounded(addresses);
    this.#forgetFailures();
  }

  /** Drops a discovered address because it now belongs to another cluster. */
  forget(address: string): void {
    this.#learnt = this.#learnt.filter((known) => known !== address);
    this.#heard = this.#heard.filter((known) => known !== address);
  }

  failed(address: string): void {
    if (this.#preferred === address) this.#preferred = null;
    if (!this.#knows(address)) return;
    this.#failedAt.set(address, ++this.#failures);
  }

  worked(address: string): void {
    if (this.#preferred === address) this.#preferred = null;
    this.#failedAt.delete(address);
  }

  #knows(address: string): boolean {
    return [this.#given, this.#learnt, this.#heard].some((list) => list.includes(address));
  }

  #forgetFailures(): void {
    for (const address of this.#failedAt.keys()) {
      if (!this.#knows(address)) this.#failedAt.delete(address);
    }
  }

  /** Shuffling keeps clients with the same list from all connecting to its first address. */
  #shuffled(addresses: string[]): string[] {
    const left = [...addresses];
    const shuffled: string[] = [];
    while (left.length > 0) shuffled.push(...left.splice(this.#prng.below(left.length), 1));
    return shuffled;
  }
}

const bounded = (addresses: readonly string[]): string[] =>
  [...new Set(addresses)].slice(0, limits.membersMax);
