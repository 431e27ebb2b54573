import { limits, type NodeId, type Prng } from '../../base/index.ts';

/** What is known of a node that a replica may read from. */
type Known = { failedAtMs: number | null; leads: boolean };

/** The lower the better: an address that was given, any member, the leader, one that failed lately. */
const ranks = { given: 0, member: 1, leader: 2, failed: 3 } as const;

/**
 * From which node a replica reads: one that it was told, as long as that answers and does not lead; else any member. The
 * leader has enough to do, and feeds only who finds nobody else.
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

  /** Where members are, by the log. */
  setMembers(addresses: readonly string[]): void {
    // Before the first state a log names nobody.
    if (addresses.length === 0) return;
    this.#members = addresses;
    const { all } = this;
    for (const at of this.#known.keys()) if (!all.includes(at)) this.#known.delete(at);
  }

  /** `null`: it knows of none but itself. */
  next(nowMs: number): string | null {
    this.#lookedMs = nowMs;
    const order = new Map(this.all.map((at) => [at, this.#prng.below(2 ** 30)]));
    const before = (a: string, b: string): number =>
      this.#rank(a, nowMs) - this.#rank(b, nowMs) ||
      (this.#known.get(a)?.failedAtMs ?? 0) - (this.#known.get(b)?.failedAtMs ?? 0) ||
      (order.get(a) ?? 0) - (order.get(b) ?? 0);
    return [...order.keys()].sort(before)[0] ?? null;
  }

  /** One that is to be read instead of `address`; `null`: none is better. */
  better(address: string, nowMs: number): string | null {
    const best = this.next(nowMs);
    return best !== null && this.#rank(best, nowMs) < this.#rank(address, nowMs) ? best : null;
  }

  failed(address: string, nowMs: number): void {
    this.#of(address).failedAtMs = nowMs;
  }

  /** `address` serves. Whether another one is to be looked for, which is asked for now and then. */
  served(
    address: string,
    { leader, leads }: { readonly leader: NodeId | null; readonly leads: boolean },
    nowMs: number,
  ): 'stay' | 'look' {
    if (leader !== null && leader !== this.#leader) {
      // Whoever led before is as good as others now.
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
