// The leases that carry the locks of a client's ordinary runs. A lease for each run would cost two more log entries.
import { limits } from '../../../base/index.ts';
import type { Lease } from '../../data/index.ts';
import type { ClientLeases } from '../../locks/index.ts';
import { isShortage } from '../../transport/index.ts';

/** A function may block for almost a whole lease length, so it starts on a lease with at least this part left. */
const freshPart = 0.9;

/** One granted lease. */
type Term = {
  readonly granted: Promise<Lease>;
  useCount: number;
  lease?: Lease;
  renewal?: Promise<unknown> | null;
};

export class LockLeases {
  readonly #leases: ClientLeases;
  readonly #shared = new Set<SharedLease>();

  constructor(leases: ClientLeases) {
    this.#leases = leases;
  }

  /** Reserves room for one file. The caller must call `leave`. */
  join(lengthMs: number): SharedLease {
    const shared =
      this.#shared
        .values()
        .find((one) => one.lengthMs === lengthMs && one.scheduleCount < limits.leaseFilesMax) ??
      new SharedLease(this.#leases, lengthMs);
    this.#shared.add(shared);
    shared.scheduleCount++;
    return shared;
  }

  leave(shared: SharedLease): void {
    if (--shared.scheduleCount > 0) return;
    this.#shared.delete(shared);
    shared.retire();
  }
}

/** A lease that is granted for its first use, and is replaced once it is lost or retired. */
export class SharedLease {
  readonly lengthMs: number;
  scheduleCount = 0;
  readonly #leases: ClientLeases;
  #term: Term | null = null;

  constructor(leases: ClientLeases, lengthMs: number) {
    this.#leases = leases;
    this.lengthMs = lengthMs;
  }

  /**
   * Calls `work`, which must call `retire` if a file of its own may remain on the lease. Returns `null` if the cluster
   * has no room for the lease, because a lock with a lease of its own may still use the reserve.
   */
  async use<T>(work: (lease: Lease, retire: () => void) => Promise<T>): Promise<T | null> {
    if (this.#term?.lease?.isLost === true) this.retire();
    this.#term ??= { granted: this.#leases.grant(this.lengthMs, {}, true), useCount: 0 };
    const term = this.#term;
    const retire = (): void => {
      if (this.#term === term) this.#term = null;
    };
    term.useCount++;
    try {
      const lease = await term.granted.catch((error: unknown) => {
        if (isShortage(error)) return null;
        throw error;
      });
      if (lease === null) return null;
      term.lease = lease;
      if (lease.leftMs() < freshPart * this.lengthMs) await this.#renew(term, lease);
      if (lease.isLost) throw lease.lost.reason;
      return await work(lease, retire);
    } finally {
      if (term.lease === undefined) retire();
      if (--term.useCount === 0 && this.#term !== term) void term.lease?.[Symbol.asyncDispose]();
    }
  }

  /** Revokes the lease once its current uses have ended. */
  retire(): void {
    const term = this.#term;
    this.#term = null;
    if (term?.useCount === 0) void term.lease?.[Symbol.asyncDispose]();
  }

  #renew(term: Term, lease: Lease): Promise<unknown> {
    term.renewal ??= this.#leases
      .renewOrQueryRemainingMs(`Cannot renew lease ${lease.id}`, lease, true, {})
      .finally(() => {
        term.renewal = null;
      });
    return term.renewal;
  }
}
