import { limits, type NodeId, type Prng } from '../../../base/index.ts';

type SourceState = { failedAtMs: number | null; isLeader: boolean };

/** Lower is better: a configured address, any other member, the leader, a recently failed node. */
const ranks = { given: 0, member: 1, leader: 2, failed: 3 } as const;

/**
 * Chooses the node that a replica reads from: a configured address if it responds and is not the
 * leader, otherwise any member. The leader is a last resort because it is already the busiest node.
 */
export class SourceSelector {
  readonly #configuredAddresses: readonly string[];
  readonly #ownAddress: string;
  readonly #prng: Prng;
  readonly #states = new Map<string, SourceState>();
  #memberAddresses: readonly string[] = [];
  #leader: NodeId | null = null;
  #rankedAtMs = Number.NEGATIVE_INFINITY;

  constructor(given: readonly string[], own: string, prng: Prng) {
    this.#configuredAddresses = given;
    this.#ownAddress = own;
    this.#prng = prng;
  }

  get addresses(): readonly string[] {
    return [...new Set([...this.#configuredAddresses, ...this.#memberAddresses])].filter(
      (at) => at !== this.#ownAddress,
    );
  }

  /** Sets the members' addresses, as recorded in the log. */
  setMembers(addresses: readonly string[]): void {
    // The log lists no members before the first state is loaded.
    if (addresses.length === 0) return;
    this.#memberAddresses = addresses;
    const all = this.addresses;
    for (const at of this.#states.keys()) if (!all.includes(at)) this.#states.delete(at);
  }

  /** Returns the best source, or `null` if the replica knows no address but its own. */
  selectBest(nowMs: number): string | null {
    this.#rankedAtMs = nowMs;
    const order = new Map(this.addresses.map((at) => [at, this.#prng.below(2 ** 30)]));
    const compare = (a: string, b: string): number =>
      this.#rank(a, nowMs) - this.#rank(b, nowMs) ||
      (this.#states.get(a)?.failedAtMs ?? 0) - (this.#states.get(b)?.failedAtMs ?? 0) ||
      (order.get(a) ?? 0) - (order.get(b) ?? 0);
    return [...order.keys()].sort(compare)[0] ?? null;
  }

  /** Returns a better source than `address`, or `null` if there is none. */
  findBetter(address: string, nowMs: number): string | null {
    const best = this.selectBest(nowMs);
    return best !== null && this.#rank(best, nowMs) < this.#rank(address, nowMs) ? best : null;
  }

  recordFailure(address: string, nowMs: number): void {
    this.#getState(address).failedAtMs = nowMs;
  }

  /**
   * Records a successful response from `address`. Periodically returns `'findBetter'` to tell
   * the caller to check for a better source.
   */
  recordSuccess(
    address: string,
    { leader, leads }: { readonly leader: NodeId | null; readonly leads: boolean },
    nowMs: number,
  ): 'stay' | 'findBetter' {
    if (leader !== null && leader !== this.#leader) {
      // The previous leader is an ordinary member again.
      for (const each of this.#states.values()) each.isLeader = false;
      this.#leader = leader;
    }
    const known = this.#getState(address);
    const becameLeader = leads && !known.isLeader;
    known.isLeader = leads;
    known.failedAtMs = null;
    if (!becameLeader && nowMs - this.#rankedAtMs < limits.replicaSourceCheckMs) return 'stay';
    this.#rankedAtMs = nowMs;
    const rank = this.#rank(address, nowMs);
    return this.addresses.some((at) => this.#rank(at, nowMs) < rank) ? 'findBetter' : 'stay';
  }

  #rank(address: string, nowMs: number): number {
    const { failedAtMs, isLeader } = this.#getState(address);
    if (failedAtMs !== null && nowMs - failedAtMs < limits.replicaSourceCheckMs)
      return ranks.failed;
    if (isLeader) return ranks.leader;
    return this.#configuredAddresses.includes(address) ? ranks.given : ranks.member;
  }

  #getState(address: string): SourceState {
    const known = this.#states.getOrInsertComputed(address, () => ({
      failedAtMs: null,
      isLeader: false,
    }));
    return known;
  }
}
