// Grants and revokes etcd leases, which are leases of the tree with a second id.
import { type LogIndex, leaseId, limits } from '../../../base/index.ts';
import type { Draft } from '../draft.ts';
import { noLeasedFiles } from '../lease.ts';
import { hasLeaseCapacity, type LeaseHolder } from '../lease-counts.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { largeEtcdRequestsVersion } from '../types.ts';
import { type EtcdState, findEtcdLease, withLease } from './state.ts';
import { findUsableLease } from './txn.ts';
import type { EtcdOutcome, EtcdReason } from './types.ts';

/**
 * Generated ids lie between 2^52 and 2^53: above the small ids that clients choose, and exact in
 * JSON. The low 44 bits are the entry's index, so no id is generated twice.
 */
const generatedIdMin = 2n ** 52n;
const generatedIdStep = 2n ** 44n;

function generateId(etcd: EtcdState, index: LogIndex): bigint {
  let id = generatedIdMin + BigInt(index);
  while (findEtcdLease(etcd, id) !== undefined && id + generatedIdStep < 2n * generatedIdMin) {
    id += generatedIdStep;
  }
  return id;
}

export function grantLease(
  draft: Draft,
  state: TreeState,
  etcd: EtcdState,
  request: { readonly id: bigint; readonly ttlSeconds: number },
  index: LogIndex,
  holder: LeaseHolder,
): EtcdOutcome | EtcdReason {
  if (request.ttlSeconds > limits.etcdLeaseSecondsMax) return 'leaseTtlTooLarge';
  const id = request.id === 0n ? generateId(etcd, index) : request.id;
  if (findEtcdLease(etcd, id) !== undefined) return 'leaseExists';
  if (
    state.behaviourVersion < largeEtcdRequestsVersion &&
    !hasLeaseCapacity(state, holder, 'leases')
  )
    return 'tooManyLeases';
  const ttlSeconds = Math.max(request.ttlSeconds, limits.etcdLeaseSecondsMin);
  const lease = leaseId(index);
  const files = noLeasedFiles;
  const lengthMs = ttlSeconds * 1000;
  const { owner, address } = holder;
  draft.grantLease({ id: lease, lengthMs, deadline: null, owner, address, files, session: null });
  draft.etcd = withLease(etcd, id, lease);
  return { kind: 'granted', id, lease, ttlSeconds };
}

export function* revokeLease(
  draft: Draft,
  etcd: EtcdState,
  id: bigint,
): Steps<EtcdOutcome | EtcdReason> {
  const lease = findUsableLease(draft, etcd, id);
  if (lease === undefined) return 'leaseNotFound';
  yield* draft.endLease(lease);
  return { kind: 'revoked', lease };
}
