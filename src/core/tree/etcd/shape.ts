// Checks a transaction without looking at the state, in the order in which etcd does.
import { limits, unreachable } from '../../../base/index.ts';
import type { EtcdDeleteRange, EtcdOperation, EtcdReason, EtcdTxn } from './types.ts';

type TxnTotals = { itemCount: number; bytes: number };

/** Stands for an operation in which no request is set. `checkEtcdTxn` rejects it. */
export const emptyEtcdOperation: EtcdOperation = {
  kind: 'deleteRange',
  key: '',
  rangeEnd: '',
  prevKv: false,
};

/** Returns the reason why the transaction is invalid in every state, or `null`. */
export function checkEtcdTxn(txn: EtcdTxn): EtcdReason | null {
  const totals = { itemCount: 0, bytes: 0 };
  const reason = checkLists(txn, limits.etcdTxnOperationsMax, totals);
  if (reason !== null) return reason;
  if (totals.itemCount > limits.etcdTxnItemsMax) return 'tooManyNestedOperations';
  if (totals.bytes > limits.etcdRequestBytesMax) return 'requestTooLarge';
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
  if (longest > lengthMax) return 'tooManyOperations';
  totals.itemCount += compares.length + success.length + failure.length;
  for (const compare of compares) {
    if (compare.key === '') return 'emptyKey';
    totals.bytes += compare.key.length + compare.rangeEnd.length;
    if (compare.kind === 'value') totals.bytes += compare.operand.length;
  }
  const left = lengthMax - longest;
  return checkOperations(success, left, totals) ?? checkOperations(failure, left, totals);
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
  const deletes = operations.filter((operation) => operation.kind === 'deleteRange');
  const add = (key: string): boolean => {
    if (puts.has(key) || deletes.some((range) => covers(range, key))) return false;
    puts.add(key);
    return true;
  };
  for (const operation of operations) {
    if (operation.kind !== 'txn') continue;
    const [success, failure] = [collectWrites(operation.success), collectWrites(operation.failure)];
    if (success === null || failure === null) return null;
    for (const key of success.puts) if (!add(key)) return null;
    for (const key of failure.puts) if (!success.puts.has(key) && !add(key)) return null;
    deletes.push(...success.deletes, ...failure.deletes);
  }
  for (const operation of operations)
    if (operation.kind === 'put' && !add(operation.key)) return null;
  return { puts, deletes };
}

const covers = ({ key: from, rangeEnd }: EtcdDeleteRange, key: string): boolean =>
  rangeEnd === '' ? key === from : key >= from && key < rangeEnd;
