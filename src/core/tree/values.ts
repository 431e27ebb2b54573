// The values that a command needs in memory.
import { limits } from '../../base/index.ts';
import type { EtcdKeys } from './etcd/history.ts';
import { findRanks } from './etcd/ranges.ts';
import type { EtcdCompare, EtcdTxn } from './etcd/types.ts';
import type { TreeState } from './state.ts';
import { bodyLength } from './storage/stored.ts';
import type { Command, File, Operation, Relation } from './types.ts';

/** No longer body is a number that a counter accepts. */
export const counterBytesMax = 32;

/** Returns true if the lengths alone show that a compared value is not equal to the operand. */
export const differsInLength = (length: number, operand: Uint8Array, relation: Relation): boolean =>
  length !== operand.length && (relation === 'equal' || relation === 'unequal');

/**
 * Returns the files whose bodies `apply` may read for `command`, whichever branch it takes. The list
 * ends once they have `limits.applyValueBytesMax` bytes.
 */
export function listValuesRead(state: TreeState, command: Command): File[] {
  const list = new ValueList();
  if (command.kind === 'count') addOperations(list, state, [command]);
  else if (command.kind === 'transaction') {
    for (const compare of command.compares) {
      if (compare.kind === 'value')
        list.addCompared(state.files.get(compare.path), compare.body, compare.relation);
    }
    addOperations(list, state, command.ifTrue);
    addOperations(list, state, command.ifFalse);
  } else if (command.kind === 'etcd' && command.action.kind === 'txn' && state.etcd !== null) {
    addEtcdTxn(list, state.etcd.keys, command.action);
  }
  return list.files;
}

class ValueList {
  readonly files: File[] = [];
  #bytes = 0;
  /** Twice the limit of `apply`, which evaluates only one branch of each transaction. */
  compareKeysBudget = 2 * limits.etcdCompareWorkMax;

  add(file: File | null | undefined): void {
    if (file === null || file === undefined || this.#bytes >= limits.applyValueBytesMax) return;
    this.#bytes += bodyLength(file);
    this.files.push(file);
  }

  /** Returns false if the compare is known to fail. */
  addCompared(file: File | null | undefined, operand: Uint8Array, relation: Relation): boolean {
    if (differsInLength(bodyLength(file), operand, relation)) return relation === 'unequal';
    this.add(file);
    return true;
  }
}

function addOperations(list: ValueList, state: TreeState, operations: readonly Operation[]): void {
  for (const operation of operations) {
    if (operation.kind !== 'get' && operation.kind !== 'count') continue;
    const file = state.files.get(operation.path);
    if (operation.kind === 'get' || bodyLength(file) <= counterBytesMax) list.add(file);
  }
}

function addEtcdTxn(list: ValueList, keys: EtcdKeys, txn: EtcdTxn): void {
  for (const compare of txn.compares) addEtcdCompare(list, keys, compare);
  for (const branch of [txn.success, txn.failure]) {
    for (const operation of branch) {
      if (operation.kind === 'txn') addEtcdTxn(list, keys, operation);
      else if (operation.kind === 'put' && operation.ignoreValue)
        list.add(keys.get(operation.key)?.file);
    }
  }
}

function addEtcdCompare(list: ValueList, keys: EtcdKeys, compare: EtcdCompare): void {
  if (compare.kind !== 'value') return;
  const [from, to] = findRanks(keys, compare);
  for (let at = from; at < to; at += 64) {
    for (const { file } of keys.slice(at, Math.min(to, at + 64))) {
      if (
        list.compareKeysBudget-- <= 0 ||
        !list.addCompared(file, compare.operand, compare.relation)
      )
        return;
    }
  }
}
