// Evaluates the compares of a transaction and selects the operations that will run.
import { limits, unreachable } from '../../../base/index.ts';
import { matchesRelation, matchesValue } from '../commands/transaction.ts';
import type { EtcdKeys } from './history.ts';
import { createTombstone, type EtcdKeyValue } from './key-value.ts';
import { checkEtcdRevision, findRanks } from './ranges.ts';
import type { EtcdState } from './state.ts';
import type { EtcdCompare, EtcdOperation, EtcdRange, EtcdReason, EtcdTxn } from './types.ts';

export type TxnPlan = {
  readonly branches: boolean[];
  /** The selected operations, with nested transactions flattened. */
  readonly operations: Exclude<EtcdOperation, EtcdTxn>[];
  /** One unit per key in the range of a compare, and one per 64 bytes of a value compared there. */
  compareCost: number;
};

const missingKey = createTombstone('', 0);

/**
 * Evaluates all compares, including nested ones, against the state before the transaction. Returns
 * `null` if that takes too much work.
 */
export function planTxn({ keys }: EtcdState, txn: EtcdTxn): TxnPlan | null {
  const plan: TxnPlan = { branches: [], operations: [], compareCost: 0 };
  select(keys, txn, plan);
  return plan.compareCost > limits.etcdCompareWorkMax ? null : plan;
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
function estimateReadKeys({ keys, history }: EtcdState, range: EtcdRange): number {
  if (range.countOnly || range.rangeEnd === '') return 1;
  const [from, to] = findRanks(keys, range);
  // Every change since the revision could have deleted a key in the range.
  const changes =
    range.revision > 0 ? history.endPosition - history.findPosition(range.revision + 1) : 0;
  return Math.min(to - from + changes, range.limit > 0 ? range.limit : Number.POSITIVE_INFINITY);
}

function select(keys: EtcdKeys, txn: EtcdTxn, plan: TxnPlan): void {
  const succeeded = txn.compares.every((compare) => evaluate(keys, compare, plan));
  plan.branches.push(succeeded);
  for (const operation of succeeded ? txn.success : txn.failure) {
    if (operation.kind === 'txn') select(keys, operation, plan);
    else plan.operations.push(operation);
  }
}

function evaluate(keys: EtcdKeys, compare: EtcdCompare, plan: TxnPlan): boolean {
  if (compare.rangeEnd === '') return matches(keys.get(compare.key) ?? missingKey, compare);
  const [from, to] = findRanks(keys, compare);
  if (from === to) return matches(missingKey, compare);
  const workPerKey = 1 + (compare.kind === 'value' ? compare.operand.length >>> 6 : 0);
  for (let at = from; at < to; at += 64) {
    for (const kv of keys.slice(at, Math.min(to, at + 64))) {
      plan.compareCost += workPerKey;
      if (plan.compareCost > limits.etcdCompareWorkMax || !matches(kv, compare)) return false;
    }
  }
  return true;
}

function matches(kv: EtcdKeyValue, compare: EtcdCompare): boolean {
  const { relation } = compare;
  switch (compare.kind) {
    case 'version':
      return matchesRelation(kv.version - compare.operand, relation);
    case 'create':
      return matchesRelation(kv.createRevision - compare.operand, relation);
    case 'mod':
      return matchesRelation(kv.modRevision - compare.operand, relation);
    case 'lease':
      return matchesRelation(Number(kv.lease - compare.operand), relation);
    case 'value':
      return kv.file !== null && matchesValue(kv.file, compare.operand, relation);
    default:
      return unreachable(compare);
  }
}
