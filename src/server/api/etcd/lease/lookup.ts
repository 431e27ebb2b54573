import {
  findEtcdLease,
  importedLeaseOwner,
  type Lease,
  leaseKey,
} from '../../../../core/tree/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import type { KeepAliveBatcher } from './batcher.ts';

/** A lease that the leader has confirmed, with the time that it is certain to last. */
export type ConfirmedLease = { readonly lease: Lease; readonly leftMs: number };

export const maySeeLease = ({ client }: EtcdCall<never>, lease: Lease): boolean =>
  lease.owner === importedLeaseOwner ||
  (client.scope?.userAccess ?? client.scope)?.maySeeLease(lease) !== false;

/** A named client that may only read can renew and revoke only the leases that it created. */
export function mayChangeLease(call: EtcdCall<never>, lease: Lease): boolean {
  const { scope } = call.client;
  if (scope?.userAccess) return scope.userAccess.mayAccessLease('write', lease);
  return lease.owner === importedLeaseOwner
    ? scope?.canWriteAny !== false
    : maySeeLease(call, lease);
}

/** Returns the lease in this node's state, regardless of its owner. */
export function findAnyLease(context: ServiceContext, id: bigint): Lease | null {
  const treeId = findEtcdLease(context.etcdState(), id);
  return treeId === undefined ? null : (context.node.view().leases.get(leaseKey(treeId)) ?? null);
}

/** Returns the lease in this node's state, if the client may see it. */
export function findLease(
  context: ServiceContext,
  call: EtcdCall<never>,
  id: bigint,
): Lease | null {
  const lease = findAnyLease(context, id);
  return lease !== null && maySeeLease(call, lease) ? lease : null;
}

/**
 * Renews or queries leases on the leader, and reports `null` for each that has expired. A failure,
 * or a lease that the client may not use, fails the call.
 *
 * A client gives up its locks when it sees an expiry. This node may lag behind a grant, even one
 * that reuses the id of an expired lease, so it looks up missing leases again after a read barrier.
 */
export function confirmLeases(
  context: ServiceContext,
  call: EtcdCall<never>,
  batcher: KeepAliveBatcher,
  ids: readonly bigint[],
  done: (leases: readonly (ConfirmedLease | null)[]) => void,
): void {
  const results: (ConfirmedLease | null)[] = ids.map(() => null);
  const mayUse = batcher.isRenewal ? mayChangeLease : maySeeLease;
  const isDenied = (id: bigint): boolean => {
    const lease = findAnyLease(context, id);
    return lease !== null && !mayUse(call, lease);
  };
  const queryMissing = (then: () => void): void => {
    const found = ids.flatMap((id, index) => {
      const lease = results[index] === null ? findAnyLease(context, id) : null;
      return lease === null || !mayUse(call, lease) ? [] : [{ index, lease }];
    });
    batcher.add(
      found.map(({ lease }) => lease.id),
      {
        onRemainingMs: (times) =>
          call.runGuarded(() => {
            for (const [i, { index, lease }] of found.entries()) {
              const leftMs = times[i] ?? 0;
              if (leftMs > 0) results[index] = { lease, leftMs };
            }
            then();
          }),
        onFailed: (error) => call.runGuarded(() => call.fail(error)),
      },
    );
  };
  queryMissing(() => {
    if (!results.includes(null)) return done(results);
    call.afterReadBarrier(() => {
      if (ids.some(isDenied)) call.fail(call.permissionError);
      else queryMissing(() => done(results));
    });
  });
}
