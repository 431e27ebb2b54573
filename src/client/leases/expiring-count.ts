// Implements the `ttl` of `Namespace.count`: a new counter gets a lease of its own, which is not kept alive.
import { ClusterError, fileLeaseWindow } from '../../base/index.ts';
import type { OperationOf } from '../data/transaction.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted } from '../types.ts';
import type { ClientLeases } from './leases.ts';

export type CountDeps = { readonly requests: Requests; readonly leases: ClientLeases };

export type ExpiringCount = {
  readonly action: string;
  /** Its path is in the whole tree. */
  readonly request: OperationOf<'count'>;
  readonly ttlMs: number;
};

export function countExpiring(
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { requests } = deps;
  const request = { ...given.request, kind: 'expiringCount', lengthMs: given.ttlMs } as const;
  return requests.send(given.action, request, options);
}

/** Grants a lease for the counter, and revokes it unless `write` has used it. */
export async function withCounterLease<Result>(
  { leases, requests }: CountDeps,
  { action, ttlMs }: ExpiringCount,
  options: CallOptions,
  write: (lease: number) => Promise<{ readonly isLeaseUsed: boolean; readonly result: Result }>,
): Promise<Result> {
  // The leader ends a single-file lease that has no file, so a client that dies leaks none.
  const grant = { kind: 'grant', lengthMs: ttlMs, window: fileLeaseWindow } as const;
  const { lease } = await requests.send(action, grant, options);
  const revoke = () => leases.release(lease, options).catch(() => undefined);
  try {
    const { isLeaseUsed, result } = await write(lease);
    if (!isLeaseUsed) await revoke();
    return result;
  } catch (error) {
    // After an unknown outcome, revoking could delete a counter that other clients have added to.
    if (error instanceof ClusterError && error.effect === 'none') await revoke();
    throw error;
  }
}
