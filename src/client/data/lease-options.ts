// A lease as the writes see it. `locks` grants leases, and keeps them alive.
import { ClusterError, type LeaseId, leaseId, noLease } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';

/** A lease granted by the cluster. When it ends, all files attached to it are deleted together. */
export type Lease = {
  readonly id: number;
  /** How long the lease lasts after a keep-alive. */
  readonly lengthMs: number;
  /**
   * Aborted, with ERR_NO_LEASE as the reason, when the holder can no longer be sure that the lease
   * exists. The signal is late in a process that was paused, so check `isLost` before doing work
   * that requires the lease.
   */
  readonly lost: AbortSignal;
  /**
   * True if the holder can no longer be sure that the lease exists. Reading it checks the clock.
   */
  readonly isLost: boolean;
  /** Returns how many more milliseconds the lease is guaranteed to last, or 0 if it is lost. */
  readonly leftMs: () => number;
  /**
   * Revokes the lease and deletes its files. The lease counts as lost immediately. Releasing a
   * lease that has already ended is not an error.
   *
   * @throws ERR_UNREACHABLE or another temporary error, with an unknown effect: the client keeps
   * retrying in the background until it is closed.
   */
  readonly release: (options?: CallOptions) => Promise<void>;
} & Releasable;

/** Supports `await using`, which calls `release` and ignores its errors. */
export type Releasable = { readonly [Symbol.asyncDispose]: () => Promise<void> };

/** The options of a write, including the lease to attach its file to. */
export type LeaseOptions = CallOptions & {
  /** The lease to attach the file to. The file is deleted when the lease ends. */
  readonly lease?: Lease | number;
};

/** Returns the id of `lease`. @throws ERR_NO_LEASE if its holder has lost it. */
export function toLiveLeaseId(action: string, lease: Lease | number | undefined): LeaseId {
  if (lease === undefined) return noLease;
  if (typeof lease === 'object' && lease?.isLost) {
    throw new ClusterError('ERR_NO_LEASE', `${action}: lease ${lease.id} is lost`);
  }
  return toLeaseId(lease);
}

export function toLeaseId(lease: Lease | number): LeaseId {
  const id: unknown = typeof lease === 'number' ? lease : lease?.id;
  if (Number.isSafeInteger(id) && Number(id) > 0) return leaseId(Number(id));
  throw new RangeError(
    `The lease must be a granted lease or a positive lease id, not ${JSON.stringify(lease)}`,
  );
}
