// Applies an etcd transaction to a draft.
import { type LeaseId, limits, must, noLease } from '../../../base/index.ts';
import { etcdKeyToPath, etcdLeaseKeysMax, type Path } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import { checkReads, planTxn, type TxnPlan } from './plan.ts';
import { findRanks } from './ranges.ts';
import { checkEtcdTxn } from './shape.ts';
import { compactToLimit, type EtcdState, findEtcdLease } from './state.ts';
import type { EtcdDecision, EtcdDeleteRange, EtcdPut, EtcdReason, EtcdTxn } from './types.ts';

/** After a rejection the draft may contain partial changes and must be discarded. */
export function applyTxn(
  draft: Draft,
  state: TreeState,
  etcd: EtcdState,
  txn: EtcdTxn,
): EtcdDecision | EtcdReason {
  const invalid = checkEtcdTxn(txn);
  if (invalid !== null) return invalid;
  const plan = planTxn(etcd, txn);
  if (plan === null) return 'compareTooLarge';
  // Reading an old revision postpones automatic compaction, so a history that is already too large
  // counts as compacted. Otherwise a client could postpone it for ever.
  const reason =
    checkPuts(draft, etcd, plan) ??
    checkReads(compactToLimit(etcd), plan) ??
    checkDeletes(etcd, plan);
  if (reason !== null) return reason;
  const deleted: number[] = [];
  for (const operation of plan.operations) {
    if (operation.kind === 'put') {
      const failure = put(draft, state, etcd, operation);
      if (failure !== null) return failure;
    } else if (operation.kind === 'deleteRange') {
      deleted.push(deleteRange(draft, operation));
    } else if (operation.revision > 0) {
      // The response is computed from the state after this entry.
      draft.retainEtcdRevision(operation.revision);
    }
  }
  return { kind: 'decided', branches: plan.branches, deleted };
}

/**
 * The owner of imported leases, which is not a valid access name. etcd records no owners, so every
 * etcd client may use them. The Lease service checks a client's permissions before it revokes one.
 */
export const importedLeaseOwner = '*';

/** Returns the tree's id of an etcd lease, if it exists and the command's author may use it. */
export function findUsableLease(draft: Draft, etcd: EtcdState, id: bigint): LeaseId | undefined {
  const lease = findEtcdLease(etcd, id);
  if (lease === undefined) return undefined;
  return draft.lease(lease)?.owner === importedLeaseOwner ? lease : draft.usableLease(lease)?.id;
}

/** Returns true if `path` cannot be attached to the lease. */
export const isLeaseFull = (draft: Draft, lease: LeaseId, path: Path): boolean =>
  lease !== noLease && (draft.lease(lease)?.files.size ?? 0) >= etcdLeaseKeysMax(path);

function checkPuts(draft: Draft, etcd: EtcdState, { operations }: TxnPlan): EtcdReason | null {
  let reusedBytes = 0;
  for (const operation of operations) {
    if (operation.kind !== 'put') continue;
    const { key, lease, ignoreValue, ignoreLease } = operation;
    if ((ignoreValue || ignoreLease) && etcd.keys.get(key) === undefined) return 'keyNotFound';
    if (lease !== 0n && findUsableLease(draft, etcd, lease) === undefined) return 'leaseNotFound';
    if (ignoreValue) reusedBytes += etcd.keys.get(key)?.valueLength ?? 0;
  }
  return reusedBytes > limits.etcdReusedBytesMax ? 'requestTooLarge' : null;
}

/** Limits the number and total length of the keys in the union of the deleted ranges. */
function checkDeletes({ keys }: EtcdState, { operations }: TxnPlan): EtcdReason | null {
  const ranks: [number, number][] = [];
  for (const it of operations) if (it.kind === 'deleteRange') ranks.push(findRanks(keys, it));
  let [count, bytes, end] = [0, 0, 0];
  for (const [first, to] of ranks.sort((a, b) => a[0] - b[0])) {
    const from = Math.max(first, end);
    if (to <= from) continue;
    count += to - from;
    if (count > limits.etcdDeleteKeysMax) return 'tooManyDeletes';
    for (const { key } of keys.slice(from, to)) bytes += key.length;
    end = to;
  }
  return bytes > limits.etcdDeleteKeyBytesMax ? 'tooManyDeletes' : null;
}

function put(draft: Draft, state: TreeState, etcd: EtcdState, it: EtcdPut): EtcdReason | null {
  const { pathBytesMax } = state.limits;
  if (it.key.length > pathBytesMax) return 'keyTooLong';
  const path = etcdKeyToPath(it.key);
  if (path.length > pathBytesMax) return 'keyTooLong';
  const old = draft.files.get(path);
  let { value } = it;
  let lease = it.lease === 0n ? noLease : (findEtcdLease(etcd, it.lease) ?? noLease);
  if (it.ignoreValue || it.ignoreLease) {
    // An earlier operation may have deleted the key.
    if (old === undefined) return 'keyNotFound';
    if (it.ignoreValue) value = old.body;
    if (it.ignoreLease) lease = old.lease;
  }
  if (lease !== old?.lease && isLeaseFull(draft, lease, path)) return 'tooManyLeaseKeys';
  draft.updateEtcdKey(it.key, draft.setWithoutEtcdIndex(path, value, lease, old));
  return null;
}

function deleteRange(draft: Draft, range: EtcdDeleteRange): number {
  const { keys } = must(draft.etcd, 'the etcd API must be enabled');
  const [from, to] = findRanks(keys, range);
  for (const { key } of keys.slice(from, to)) deleteKey(draft, key);
  return to - from;
}

export function deleteKey(draft: Draft, key: string): void {
  draft.deleteWithoutEtcdIndex(etcdKeyToPath(key));
  draft.updateEtcdKey(key, null);
}
