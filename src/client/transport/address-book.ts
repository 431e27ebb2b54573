import { limits, type Prng } from '../../base/index.ts';

/**
 * The addresses at which a client looks for nodes: the configured ones (never dropped), the members
 * that the cluster last reported, and those in the last node's hello. A client configured with one
 * address can therefore outlive that node.
 */
export class AddressBook {
  readonly #configuredAddresses: readonly string[];
  /** Preferred addresses. They are tried first, unless their last attempt failed. */
  readonly preferredAddresses: readonly string[];
  readonly #prng: Prng;
  #memberAddresses: readonly string[] = [];
  /**
   * The member addresses from the hello message of the most recently connected node. They may be
   * outdated if that node lags.
   */
  #hintedAddresses: readonly string[] = [];
  /**
   * The leader's address, as reported by a node. It is tried first until the attempt succeeds or
   * fails.
   */
  #leaderAddressToTry: string | null = null;
  /** The sequence number (from 1) of each address's last failure. Contains only known addresses. */
  readonly #lastFailureOrderByAddress = new Map<string, number>();
  #failureSequence = 0;

  constructor(configured: readonly string[], prng: Prng, near: readonly string[] = []) {
    this.preferredAddresses = [...new Set(near)];
    this.#configuredAddresses = [...new Set([...near, ...configured])];
    this.#prng = prng;
  }

  /**
   * Returns all addresses, best first: those without a failure in random order, then the rest by
   * oldest failure.
   */
  listBestFirst(): string[] {
    const all = this.#shuffle([
      ...new Set([
        ...this.#configuredAddresses,
        ...this.#memberAddresses,
        ...this.#hintedAddresses,
      ]),
    ]);
    const failedAt = (address: string) => this.#lastFailureOrderByAddress.get(address) ?? 0;
    // The sort is stable, so addresses that compare equal stay shuffled.
    all.sort((a, b) => failedAt(a) - failedAt(b));
    const near = all.filter(
      (address) => this.preferredAddresses.includes(address) && failedAt(address) === 0,
    );
    return [
      ...new Set([
        ...(this.#leaderAddressToTry === null ? [] : [this.#leaderAddressToTry]),
        ...near,
        ...all,
      ]),
    ];
  }

  preferLeader(address: string): void {
    this.#leaderAddressToTry = address;
  }

  /**
   * Stores the cluster's member list, which replaces the last node's hints. An empty list, from a
   * node that knows no members, is ignored.
   */
  setMembers(addresses: readonly string[]): void {
    if (addresses.length === 0) return;
    this.#memberAddresses = uniqueAndCapped(addresses);
    this.#hintedAddresses = [];
    this.#pruneFailures();
  }

  /** Stores the members that a node listed, replacing the previous node's hints. */
  setHints(addresses: readonly string[]): void {
    this.#hintedAddresses = uniqueAndCapped(addresses);
    this.#pruneFailures();
  }

  /** Drops a discovered address because it now belongs to another cluster. */
  forget(address: string): void {
    this.#memberAddresses = this.#memberAddresses.filter((known) => known !== address);
    this.#hintedAddresses = this.#hintedAddresses.filter((known) => known !== address);
  }

  recordFailure(address: string): void {
    if (this.#leaderAddressToTry === address) this.#leaderAddressToTry = null;
    if (!this.#isKnown(address)) return;
    this.#lastFailureOrderByAddress.set(address, ++this.#failureSequence);
  }

  recordSuccess(address: string): void {
    if (this.#leaderAddressToTry === address) this.#leaderAddressToTry = null;
    this.#lastFailureOrderByAddress.delete(address);
  }

  #isKnown(address: string): boolean {
    return [this.#configuredAddresses, this.#memberAddresses, this.#hintedAddresses].some((list) =>
      list.includes(address),
    );
  }

  #pruneFailures(): void {
    for (const address of this.#lastFailureOrderByAddress.keys()) {
      if (!this.#isKnown(address)) this.#lastFailureOrderByAddress.delete(address);
    }
  }

  /** Shuffling keeps clients with the same list from all connecting to its first address. */
  #shuffle(addresses: string[]): string[] {
    const left = [...addresses];
    const shuffled: string[] = [];
    while (left.length > 0) shuffled.push(...left.splice(this.#prng.below(left.length), 1));
    return shuffled;
  }
}

const uniqueAndCapped = (addresses: readonly string[]): string[] =>
  [...new Set(addresses)].slice(0, limits.membersMax);
