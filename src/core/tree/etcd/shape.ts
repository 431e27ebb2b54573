// Checks a transaction without looking at the state, in the order in which etcd does.
import { limits, unreachable } from '../../../base/index.ts';
import type { EtcdRequestLimits } from './limits.ts';
import { RangeSet } from './range-set.ts';
import type { EtcdDeleteRange, EtcdOperation, EtcdReason, EtcdTxn } from './types.ts';

type TxnTotals = { itemCount: number; bytes: number; depth: number };

/** Stands for an operation in which no request is set. `checkEtcdTxn` rejects it. */
export const emptyEtcdOperation: EtcdOperation = {
  kind: 'deleteRange',
  key: '',
  rangeEnd: '',
  prevKv: false,
};

/** Returns the reason why the transaction is invalid in every state, or `null`. */
export function checkEtcdTxn(
  txn: EtcdTxn,
  { bytesMax, operationsMax, itemsMax }: EtcdRequestLimits,
): EtcdReason | null {
  const totals = { itemCount: 0, bytes: 0, depth: 0 };
  const reason = checkLists(txn, operationsMax, totals);
  if (reason !== null) return reason;
  if (totals.itemCount > itemsMax) return 'tooManyNestedOperations';
  if (totals.bytes > bytesMax) return 'requestTooLarge';
  return hasDuplicate(txn.success) || hasDuplicate(txn.failure) ? 'duplicateKey' : null;
}

/** Returns true if no branch of the transaction writes, so that it needs no log entry. */
export const isReadOnlyEtcdTxn = ({ success, failure }: EtcdTxn): boolean =>
  success.every(isReadOnly) && failure.every(isReadOnly);

const isReadOnly = (operation: EtcdOperation): boolean =>
  operation.kind === 'range' || (operation.kind === 'txn' && isReadOnlyEtcdTxn(operation));

function checkLists(txn: EtcdTxn, lengthMax: number, totals: TxnTotals): EtcdReason | null {
  const { compares, success, failure } = txn;
  const longest = Math.max(compares.length, success.length, failure.length);
  if (longest > lengthMax || totals.depth > limits.etcdTxnDepthMax) return 'tooManyOperations';
  totals.itemCount += compares.length + success.length + failure.length;
  for (const compare of compares) {
    if (compare.key === '') return 'emptyKey';
    totals.bytes += compare.key.length + compare.rangeEnd.length;
    if (compare.kind === 'value') totals.bytes += compare.operand.length;
  }
  const left = lengthMax - longest;
  totals.depth++;
  const reason = checkOperations(success, left, totals) ?? checkOperations(failure, left, totals);
  totals.depth--;
  return reason;
}

function checkOperations(
  operations: readonly EtcdOperation[],
  lengthMax: number,
  totals: TxnTotals,
): EtcdReason | null {
  for (const operation of operations) {
    const reason = checkOperation(operation, lengthMax, totals);
    if (reason !== null) return reason;
  }
  return null;
}

function checkOperation(
  it: EtcdOperation,
  lengthMax: number,
  totals: TxnTotals,
): EtcdReason | null {
  if (it === emptyEtcdOperation) return 'keyNotFound';
  switch (it.kind) {
    case 'txn':
      return checkLists(it, lengthMax, totals);
    case 'put':
      totals.bytes += it.key.length + it.value.length;
      if (it.key === '') return 'emptyKey';
      if (it.ignoreValue && it.value.length > 0) return 'valueProvided';
      return it.ignoreLease && it.lease !== 0n ? 'leaseProvided' : null;
    case 'range':
    case 'deleteRange':
      totals.bytes += it.key.length + it.rangeEnd.length;
      return it.key === '' ? 'emptyKey' : null;
    default:
      return unreachable(it);
  }
}

const hasDuplicate = (operations: readonly EtcdOperation[]): boolean =>
  (operations.length > 1 || operations[0]?.kind === 'txn') && collectWrites(operations) === null;

type TxnWrites = { readonly puts: Set<string>; readonly deletes: EtcdDeleteRange[] };

/**
 * Returns the keys that a branch may put and the ranges that it may delete, or `null` if it may put
 * a key twice, or both put and delete it. Like etcd, it overlooks a delete that extends to the last
 * key, and a delete in a nested transaction that follows the nested transaction with the put.
 */
function collectWrites(operations: readonly EtcdOperation[]): TxnWrites | null {
  const puts = new Set<string>();
  const deletes: EtcdDeleteRange[] = [];
  const deleted = new RangeSet();
  const addDelete = (range: EtcdDeleteRange): void => {
    deletes.push(range);
    deleted.add(range);
  };
  for (const it of operations) if (it.kind === 'deleteRange' && it.rangeEnd !== '\0') addDelete(it);
  const add = (key: string): boolean => {
    if (puts.has(key) || deleted.has(key)) return false;
    puts.add(key);
    return true;
  };
  for (const operation of operations) {
    if (operation.kind !== 'txn') continue;
    const [success, failure] = [collectWrites(operation.success), collectWrites(operation.failure)];
    if (success === null || failure === null) return null;
    for (const key of success.puts) if (!add(key)) return null;
    for (const key of failure.puts) if (!success.puts.has(key) && !add(key)) return null;
    for (const range of [...success.deletes, ...failure.deletes]) addDelete(range);
  }
  for (const operation of operations)
    if (operation.kind === 'put' && !add(operation.key)) return null;
  return { puts, deletes };
}
