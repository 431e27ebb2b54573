// Applies an etcd transaction to a draft.
import { type LeaseId, limits, must, noLease } from '../../../base/index.ts';
import { etcdKeyToPath, type Path } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { isLoaded } from '../storage/stored.ts';
import { largeEtcdRequestsVersion } from '../types.ts';
import { etcdLeaseKeysMax, getEtcdRequestLimits } from './limits.ts';
import { checkReads, planTxn, type TxnPlan } from './plan.ts';
import { RangeSet } from './range-set.ts';
import { findRanks } from './ranges.ts';
import { checkEtcdTxn } from './shape.ts';
import { compactToLimit, type EtcdState, findEtcdLease } from './state.ts';
import type {
  EtcdDecision,
  EtcdDeleteRange,
  EtcdOperation,
  EtcdPut,
  EtcdReason,
  EtcdTxn,
} from './types.ts';

/** After a rejection the draft may contain partial changes and must be discarded. */
export function* applyTxn(
  draft: Draft,
  state: TreeState,
  etcd: EtcdState,
  txn: EtcdTxn,
): Steps<EtcdDecision | EtcdReason> {
  const invalid = checkEtcdTxn(txn, getEtcdRequestLimits(state.behaviourVersion));
  if (invalid !== null) return invalid;
  const plan = yield* planTxn(etcd, txn);
  if (plan === null) return 'compareTooLarge';
  // Reading an old revision postpones automatic compaction, so a history that is already too large
  // counts as compacted. Otherwise a client could postpone it for ever.
  const reason =
    checkPuts(draft, etcd, plan) ??
    checkReads(compactToLimit(etcd), plan) ??
    (state.behaviourVersion < largeEtcdRequestsVersion
      ? checkDeletes(etcd, plan)
      : checkPutsAroundDeletes(state, plan));
  if (reason !== null) return reason;
  const deleted: number[] = [];
  const operations = plan.operations.some(reusesValue)
    ? yield* readReusedValues(etcd, plan)
    : plan.operations;
  for (let i = 0; i < operations.length; i++) {
    if (i > 0) yield;
    const operation = operations[i] as TxnPlan['operations'][number];
    if (operation.kind === 'put') {
      const failure = put(draft, state, etcd, operation);
      if (failure !== null) return failure;
    } else if (operation.kind === 'deleteRange') {
      deleted.push(yield* deleteRange(draft, operation));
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

/** Returns true if the key at `path` is not attached to the lease, and cannot be. */
export const isLeaseFull = (
  draft: Draft,
  state: TreeState,
  lease: LeaseId,
  key: string,
  path: Path,
): boolean =>
  lease !== noLease &&
  (draft.lease(lease)?.files.size ?? 0) >= etcdLeaseKeysMax(state.behaviourVersion, path) &&
  draft.etcd?.keys.get(key)?.file?.lease !== lease;

function checkPuts(draft: Draft, etcd: EtcdState, { operations }: TxnPlan): EtcdReason | null {
  let reusedBytes = 0;
  for (const operation of operations) {
    if (operation.kind !== 'put') continue;
    const { key, lease, ignoreValue, ignoreLease } = operation;
    if ((ignoreValue || ignoreLease) && etcd.keys.get(key) === undefined) return 'keyNotFound';
    if (lease !== 0n && findUsableLease(draft, etcd, lease) === undefined) return 'leaseNotFound';
    if (ignoreValue) reusedBytes += etcd.keys.get(key)?.length ?? 0;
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

/** Finds in advance why `put` would fail, because undoing a large delete would block the node. */
function checkPutsAroundDeletes(state: TreeState, { operations }: TxnPlan): EtcdReason | null {
  if (operations.length === 1 || !operations.some(({ kind }) => kind === 'deleteRange'))
    return null;
  const deleted = new RangeSet();
  for (const it of operations) {
    if (it.kind === 'deleteRange') deleted.add(it);
    if (it.kind !== 'put') continue;
    if (toStorablePath(state, it.key) === null) return 'keyTooLong';
    if ((it.ignoreValue || it.ignoreLease) && deleted.has(it.key)) return 'keyNotFound';
  }
  return null;
}

const reusesValue = (it: EtcdOperation): boolean => it.kind === 'put' && it.ignoreValue;

/** Gives each put with `ignoreValue` its value, which may leave memory during a pause. */
function* readReusedValues(
  { keys }: EtcdState,
  { operations }: TxnPlan,
): Steps<TxnPlan['operations']> {
  const files = operations.filter(reusesValue).flatMap(({ key }) => keys.get(key)?.file ?? []);
  if (!files.every(isLoaded)) yield files;
  return operations.map((it) =>
    reusesValue(it)
      ? { ...it, value: must(keys.get(it.key)?.file, 'a reused key must exist').body }
      : it,
  );
}

/** Returns `null` if the path is too long. */
function toStorablePath({ limits: { pathBytesMax } }: TreeState, key: string): Path | null {
  if (key.length > pathBytesMax) return null;
  const path = etcdKeyToPath(key);
  return path.length > pathBytesMax ? null : path;
}

function put(draft: Draft, state: TreeState, etcd: EtcdState, it: EtcdPut): EtcdReason | null {
  const path = toStorablePath(state, it.key);
  if (path === null) return 'keyTooLong';
  let lease = it.lease === 0n ? noLease : (findEtcdLease(etcd, it.lease) ?? noLease);
  if (it.ignoreValue || it.ignoreLease) {
    const old = draft.etcd?.keys.get(it.key)?.file ?? null;
    // An earlier operation may have deleted the key.
    if (old === null) return 'keyNotFound';
    if (it.ignoreLease) lease = old.lease;
  }
  if (isLeaseFull(draft, state, lease, it.key, path)) return 'tooManyLeaseKeys';
  draft.putEtcdKey(it.key, path, it.value, lease);
  return null;
}

const keysPerLookup = 256;

function* deleteRange(draft: Draft, range: EtcdDeleteRange): Steps<number> {
  const { keys } = must(draft.etcd, 'the etcd API must be enabled');
  const [from, to] = findRanks(keys, range);
  for (let at = from; at < to; at += keysPerLookup) {
    for (const kv of keys.slice(at, Math.min(to, at + keysPerLookup))) {
      draft.deleteEtcdKey(kv);
      yield;
    }
  }
  return to - from;
}
