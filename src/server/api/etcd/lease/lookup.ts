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

/** Leases of other names appear not to exist. */
export const maySeeLease = ({ client }: EtcdCall<never>, lease: Lease): boolean =>
  lease.owner === importedLeaseOwner || client.scope?.maySeeLease(lease) !== false;

/** Returns the lease in this node's state, if the client may see it. */
export function findLease(
  context: ServiceContext,
  call: EtcdCall<never>,
  id: bigint,
): Lease | null {
  const treeId = findEtcdLease(context.etcdState(), id);
  const lease = treeId === undefined ? undefined : context.node.view().leases.get(leaseKey(treeId));
  return lease !== undefined && maySeeLease(call, lease) ? lease : null;
}

/**
 * Renews or queries leases on the leader, and reports `null` for each that has expired. A failure
 * fails the call.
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
  const queryMissing = (then: () => void): void => {
    const found = ids.flatMap((id, index) => {
      const lease = results[index] === null ? findLease(context, call, id) : null;
      return lease === null ? [] : [{ index, lease }];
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
    if (results.includes(null)) call.afterReadBarrier(() => queryMissing(() => done(results)));
    else done(results);
  });
}
