// Evaluates the compares of a transaction and selects the operations that will run.
import { limits, unreachable } from '../../../base/index.ts';
import { matchesRelation, matchesValue } from '../commands/transaction.ts';
import type { Steps } from '../steps.ts';
import { findComparedEtcdValue } from '../values.ts';
import type { EtcdKeys } from './history.ts';
import { checkEtcdRevision, countRetainedEtcdKeys, findRanks } from './ranges.ts';
import type { EtcdState } from './state.ts';
import type {
  EtcdCompare,
  EtcdDecision,
  EtcdOperation,
  EtcdRange,
  EtcdReason,
  EtcdTxn,
} from './types.ts';
import { scanEveryValue, type ValueScan } from './value-scans.ts';
import { createTombstone, type EtcdVersion } from './version.ts';

export type TxnPlan = {
  readonly branches: boolean[];
  /** The selected operations, with nested transactions flattened. */
  readonly operations: Exclude<EtcdOperation, EtcdTxn>[];
  /** One unit per key in the range of a compare, and one per 64 bytes of a value compared there. */
  compareCost: number;
};

const missingKey = createTombstone('', 0);
const keysPerStep = 64;
const scanCostPerStep = 8;

/**
 * Evaluates all compares, including nested ones, against the state before the transaction. Returns
 * `null` if that takes too much work.
 */
export function* planTxn({ keys }: EtcdState, txn: EtcdTxn): Steps<TxnPlan | null> {
  const plan: TxnPlan = { branches: [], operations: [], compareCost: 0 };
  let cost = 0;
  for (const step of scanSelect(keys, txn, plan)) {
    if (typeof step !== 'number') yield step.files;
    else for (cost += step; cost >= scanCostPerStep; cost -= scanCostPerStep) yield;
  }
  return plan.compareCost > limits.etcdCompareWorkMax ? null : plan;
}

/** Decides a transaction that `checkEtcdTxn` and `isReadOnlyEtcdTxn` accept, without a log entry. */
export function* scanEtcdDecision(
  etcd: EtcdState,
  txn: EtcdTxn,
): ValueScan<EtcdDecision | EtcdReason> {
  const plan: TxnPlan = { branches: [], operations: [], compareCost: 0 };
  yield* scanSelect(etcd.keys, txn, plan);
  if (plan.compareCost > limits.etcdCompareWorkMax) return 'compareTooLarge';
  return checkReads(etcd, plan) ?? { kind: 'decided', branches: plan.branches, deleted: [] };
}

/** Checks the revisions that the selected operations read, and the size of their results. */
export function checkReads(etcd: EtcdState, { operations }: TxnPlan): EtcdReason | null {
  let [keys, keysLargest] = [0, 0];
  for (const operation of operations) {
    if (operation.kind !== 'range') continue;
    const count = estimateReadKeys(etcd, operation);
    keys += count;
    keysLargest = Math.max(keysLargest, count);
    if (operation.revision === 0) continue;
    // Inside a transaction, etcd compares even a negative revision with its compacted revision,
    // which starts at -1.
    if (operation.revision < (etcd.compactRevision || -1)) return 'compacted';
    const reason = checkEtcdRevision(etcd, operation.revision);
    if (reason !== null) return reason;
  }
  return keys - keysLargest >= limits.etcdTxnReadKeysMax ? 'tooManyReadKeys' : null;
}

/** Returns an upper bound on the keys that a range returns, except those that its transaction puts. */
function estimateReadKeys(etcd: EtcdState, range: EtcdRange): number {
  const limit = range.limit > 0 ? range.limit : Number.POSITIVE_INFINITY;
  return Math.min(countRetainedEtcdKeys(etcd, range), limit);
}

function* scanSelect(keys: EtcdKeys, txn: EtcdTxn, plan: TxnPlan): ValueScan<void> {
  let succeeded = true;
  for (const compare of txn.compares) {
    if (compare.rangeEnd === '' && compare.kind !== 'value') {
      succeeded &&= matches(keys.get(compare.key) ?? missingKey, compare);
      yield 1;
    } else succeeded &&= yield* scanCompare(keys, compare, plan);
  }
  plan.branches.push(succeeded);
  for (const operation of succeeded ? txn.success : txn.failure) {
    if (operation.kind === 'txn') yield* scanSelect(keys, operation, plan);
    else plan.operations.push(operation);
  }
}

function* scanCompare(keys: EtcdKeys, compare: EtcdCompare, plan: TxnPlan): ValueScan<boolean> {
  const [from, to] = findRanks(keys, compare);
  if (from === to) return matches(missingKey, compare);
  const test = (kv: EtcdVersion): boolean =>
    compare.rangeEnd === '' ? matches(kv, compare) : matchesWithinLimit(kv, compare, plan);
  for (let at = from; at < to; at += keysPerStep) {
    const kvs = keys.slice(at, Math.min(to, at + keysPerStep));
    const holds =
      compare.kind === 'value'
        ? yield* scanEveryValue(kvs, test, (kv) => findComparedEtcdValue(kv, compare))
        : kvs.every(test);
    if (!holds) return false;
    yield 2;
  }
  return true;
}

function matchesWithinLimit(kv: EtcdVersion, compare: EtcdCompare, plan: TxnPlan): boolean {
  plan.compareCost += 1 + (compare.kind === 'value' ? compare.operand.length >>> 6 : 0);
  return plan.compareCost <= limits.etcdCompareWorkMax && matches(kv, compare);
}

function matches(kv: EtcdVersion, compare: EtcdCompare): boolean {
  const { relation } = compare;
  switch (compare.kind) {
    case 'version':
      return matchesRelation(kv.version - compare.operand, relation);
    case 'create':
      return matchesRelation(kv.createRevision - compare.operand, relation);
    case 'mod':
      return matchesRelation(kv.modRevision - compare.operand, relation);
    case 'lease':
      return matchesRelation(Number(kv.etcdLease - compare.operand), relation);
    case 'value':
      return kv.file !== null && matchesValue(kv.file, compare.operand, relation);
    default:
      return unreachable(compare);
  }
}
