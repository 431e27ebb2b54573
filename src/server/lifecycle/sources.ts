import { limits, type NodeId, type Prng } from '../../base/index.ts';

type Known = { failedAtMs: number | null; leads: boolean };

/** Lower is better: a configured address, any other member, the leader, a recently failed node. */
const ranks = { given: 0, member: 1, leader: 2, failed: 3 } as const;

/**
 * Chooses the node that a replica reads from: a configured address if it responds and is not the
 * leader, otherwise any member. The leader is a last resort because it is already the busiest node.
 */
export class Sources {
  readonly #given: readonly string[];
  readonly #own: string;
  readonly #prng: Prng;
  readonly #known = new Map<string, Known>();
  #members: readonly string[] = [];
  #leader: NodeId | null = null;
  #lookedMs = Number.NEGATIVE_INFINITY;

  constructor(given: readonly string[], own: string, prng: Prng) {
    this.#given = given;
    this.#own = own;
    this.#prng = prng;
  }

  get all(): readonly string[] {
    return [...new Set([...this.#given, ...this.#members])].filter((at) => at !== this.#own);
  }

  /** Sets the members' addresses, as recorded in the log. */
  setMembers(addresses: readonly string[]): void {
    // The log lists no members before the first state is loaded.
    if (addresses.length === 0) return;
    this.#members = addresses;
    const { all } = this;
    for (const at of this.#known.keys()) if (!all.includes(at)) this.#known.delete(at);
  }

  /** Returns the best source, or `null` if the replica knows no address but its own. */
  next(nowMs: number): string | null {
    this.#lookedMs = nowMs;
    const order = new Map(this.all.map((at) => [at, this.#prng.below(2 ** 30)]));
    const before = (a: string, b: string): number =>
      this.#rank(a, nowMs) - this.#rank(b, nowMs) ||
      (this.#known.get(a)?.failedAtMs ?? 0) - (this.#known.get(b)?.failedAtMs ?? 0) ||
      (order.get(a) ?? 0) - (order.get(b) ?? 0);
    return [...order.keys()].sort(before)[0] ?? null;
  }

  /** Returns a better source than `address`, or `null` if there is none. */
  better(address: string, nowMs: number): string | null {
    const best = this.next(nowMs);
    return best !== null && this.#rank(best, nowMs) < this.#rank(address, nowMs) ? best : null;
  }

  failed(address: string, nowMs: number): void {
    this.#of(address).failedAtMs = nowMs;
  }

  /**
   * Records a successful response from `address`. Periodically returns `look` if a better source
   * may be available.
   */
  served(
    address: string,
    { leader, leads }: { readonly leader: NodeId | null; readonly leads: boolean },
    nowMs: number,
  ): 'stay' | 'look' {
    if (leader !== null && leader !== this.#leader) {
      // The previous leader is an ordinary member again.
      for (const each of this.#known.values()) each.leads = false;
      this.#leader = leader;
    }
    const known = this.#of(address);
    const isNews = leads && !known.leads;
    known.leads = leads;
    known.failedAtMs = null;
    if (!isNews && nowMs - this.#lookedMs < limits.replicaLookMs) return 'stay';
    this.#lookedMs = nowMs;
    const rank = this.#rank(address, nowMs);
    return this.all.some((at) => this.#rank(at, nowMs) < rank) ? 'look' : 'stay';
  }

  #rank(address: string, nowMs: number): number {
    const { failedAtMs, leads } = this.#of(address);
    if (failedAtMs !== null && nowMs - failedAtMs < limits.replicaLookMs) return ranks.failed;
    if (leads) return ranks.leader;
    return this.#given.includes(address) ? ranks.given : ranks.member;
  }

  #of(address: string): Known {
    const known = this.#known.get(address) ?? { failedAtMs: null, leads: false };
    this.#known.set(address, known);
    return known;
  }
}
