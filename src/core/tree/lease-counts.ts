// Counts leases and sessions, in total and per client, and decides whether another one may be granted.
import { fileLeaseWindow } from '../../base/index.ts';
import { KeyTree } from './etcd/key-tree.ts';
import type { Lease } from './lease.ts';
import { leaseReserveVersion, type TreeLimits } from './types.ts';

/** The client that requested a lease. Programs on one machine differ only if they authenticate under different names. */
export type LeaseHolder = Pick<Lease, 'owner' | 'address'>;

/** From `leaseReserveVersion` on, each of these has its own limit. */
export type LeasePool = 'leases' | 'sessions';

/** Returns the pool of a lease with this session window. */
export const leasePoolFor = (window: number): LeasePool =>
  window > fileLeaseWindow ? 'sessions' : 'leases';

type HolderCount = { readonly key: string; readonly count: number };

const toKey = (pool: LeasePool, { owner, address }: LeaseHolder): string =>
  `${pool} ${owner} ${address}`;

/** Immutable counts that are derived from the leases. They are not part of snapshots or digests. */
export class LeaseCounts {
  readonly leases: number;
  readonly sessions: number;
  readonly #byHolder: KeyTree<HolderCount>;

  constructor(leases = 0, sessions = 0, byHolder = new KeyTree<HolderCount>()) {
    this.leases = leases;
    this.sessions = sessions;
    this.#byHolder = byHolder;
  }

  countHeldBy(pool: LeasePool, holder: LeaseHolder): number {
    return this.#byHolder.get(toKey(pool, holder))?.count ?? 0;
  }

  /** Sums over the addresses of an account, so that a grant need not maintain a second count. */
  countOwnedBy(pool: LeasePool, account: string): number {
    // Keys continue with a space, which precedes "!".
    const [from, to] = [`${pool} ${account} `, `${pool} ${account}!`];
    const holders = this.#byHolder.slice(this.#byHolder.rank(from), this.#byHolder.rank(to));
    return holders.reduce((sum, { count }) => sum + count, 0);
  }

  with(lease: Lease): LeaseCounts {
    return this.#withCountDelta(lease, 1);
  }

  without(lease: Lease): LeaseCounts {
    return this.#withCountDelta(lease, -1);
  }

  #withCountDelta(lease: Lease, delta: number): LeaseCounts {
    const pool = leasePoolFor(lease.session?.window ?? 0);
    const key = toKey(pool, lease);
    const count = (this.#byHolder.get(key)?.count ?? 0) + delta;
    const byHolder =
      count === 0 ? this.#byHolder.without(key) : this.#byHolder.with({ key, count });
    return pool === 'leases'
      ? new LeaseCounts(this.leases + delta, this.sessions, byHolder)
      : new LeaseCounts(this.leases, this.sessions + delta, byHolder);
  }
}

type CountedState = {
  readonly behaviourVersion: number;
  readonly leaseCounts: LeaseCounts;
  readonly limits: TreeLimits;
  readonly etcd: { readonly leases: { readonly size: number } } | null;
};

/** Returns the number that `leasesMax` limits for a grant in `pool`. */
export function countTowardsLimit(
  { behaviourVersion, leaseCounts, etcd }: CountedState,
  pool: LeasePool,
): number {
  if (behaviourVersion < leaseReserveVersion) return leaseCounts.leases + leaseCounts.sessions;
  // Only the quota limits etcd leases.
  return leaseCounts[pool] - (pool === 'leases' ? (etcd?.leases.size ?? 0) : 0);
}

// These shares of `leasesMax` are rules of the state machine, so changing one needs a new behaviour version.
const lockReservePercent = 10;
const smallHolderReservePercent = 20;
const smallHolderPerMille = 1;

/**
 * Returns true if `holder` may be granted another lease or session. So that a program that leaks them does not stop the
 * others, a full pool has a reserve for locks, and a larger one for clients that hold few.
 */
export function hasLeaseCapacity(
  state: CountedState,
  holder: LeaseHolder,
  purpose: LeasePool | 'lock',
): boolean {
  const pool = purpose === 'lock' ? 'leases' : purpose;
  const { leasesMax } = state.limits;
  const excess = countTowardsLimit(state, pool) - leasesMax;
  if (excess < 0) return true;
  if (state.behaviourVersion < leaseReserveVersion) return false;
  if (1000 * state.leaseCounts.countHeldBy(pool, holder) < smallHolderPerMille * leasesMax) {
    return 100 * excess < smallHolderReservePercent * leasesMax;
  }
  return purpose === 'lock' && 100 * excess < lockReservePercent * leasesMax;
}
