// The values that a command needs in memory.
import { limits } from '../../base/index.ts';
import type { EtcdKeys } from './etcd/history.ts';
import { findRanks } from './etcd/ranges.ts';
import type { EtcdCompare, EtcdTxn } from './etcd/types.ts';
import type { EtcdVersion } from './etcd/version.ts';
import { mixFileFields, sameDigest } from './snapshot/digest.ts';
import type { TreeState } from './state.ts';
import { bodyLength, isLoaded, WrittenFile } from './storage/stored.ts';
import type { Command, Compare, File, Operation, Relation } from './types.ts';

/** No longer body is a number that a counter accepts. */
export const counterBytesMax = 32;

const isEquality = (relation: Relation): boolean => relation === 'equal' || relation === 'unequal';

/** Returns true if the file stores a digest, and that proves that `body` is not its value. */
export const differsByDigest = (file: File, body: Uint8Array): boolean =>
  file instanceof WrittenFile &&
  file.digest !== undefined &&
  !sameDigest(file, mixFileFields(file.path, body, file));

/** Returns true if a comparison needs no body, because the value cannot equal the operand. */
export const isKnownToDiffer = (file: File, operand: Uint8Array, relation: Relation): boolean =>
  isEquality(relation) &&
  (bodyLength(file) !== operand.length || (!isLoaded(file) && differsByDigest(file, operand)));

/** `essential` omits comparisons for equality, which need a value only if they contain a copy of it. */
type Selection = 'all' | 'essential';

const isSelected = (compare: Compare | EtcdCompare, selection: Selection): boolean =>
  compare.kind === 'value' && (selection === 'all' || !isEquality(compare.relation));

/** Yields once for each examined path or key: its file if the body is needed. */
export type ValueWalk = Generator<File | undefined, void>;

const batchKeysMax = 4096;

/** Finds the files whose bodies `apply` may read for `command`, whichever branch it takes. */
export function* walkValuesRead(
  state: TreeState,
  command: Command,
  selection: Selection = 'all',
): ValueWalk {
  if (command.kind === 'count') yield findOperationValue(state, command);
  else if (command.kind === 'transaction') {
    for (const compare of command.compares)
      if (isSelected(compare, selection)) yield findComparedValue(state, compare);
    for (const operation of [...command.ifTrue, ...command.ifFalse])
      yield findOperationValue(state, operation);
  } else if (command.kind === 'etcd' && command.action.kind === 'txn' && state.etcd !== null) {
    yield* walkEtcdTxn(state.etcd.keys, command.action, selection);
  }
}

/** Advances `walk` by as many values as a node loads at once. */
export function takeValues(walk: ValueWalk): { readonly files: File[]; readonly isLast: boolean } {
  const files: File[] = [];
  for (let i = 0, bytes = 0; i < batchKeysMax && bytes < limits.applyValueBytesMax; i++) {
    const step = walk.next();
    if (step.done === true) return { files, isLast: true };
    if (step.value !== undefined) files.push(step.value);
    bytes += bodyLength(step.value);
  }
  return { files, isLast: false };
}

type Files = Pick<TreeState, 'files'>;

export function findComparedValue({ files }: Files, compare: Compare): File | undefined {
  if (compare.kind !== 'value') return undefined;
  const file = files.get(compare.path);
  return file === undefined || isKnownToDiffer(file, compare.body, compare.relation)
    ? undefined
    : file;
}

export function findOperationValue({ files }: Files, operation: Operation): File | undefined {
  if (operation.kind !== 'get' && operation.kind !== 'count') return undefined;
  const file = files.get(operation.path);
  return operation.kind === 'get' || bodyLength(file) <= counterBytesMax ? file : undefined;
}

export const findComparedEtcdValue = (kv: EtcdVersion, compare: EtcdCompare): File | undefined =>
  compare.kind !== 'value' ||
  kv.file === null ||
  isKnownToDiffer(kv.file, compare.operand, compare.relation)
    ? undefined
    : kv.file;

function* walkEtcdTxn(keys: EtcdKeys, txn: EtcdTxn, selection: Selection): ValueWalk {
  for (const compare of txn.compares)
    if (isSelected(compare, selection)) yield* walkEtcdCompare(keys, compare);
  for (const operation of [...txn.success, ...txn.failure]) {
    if (operation.kind === 'txn') yield* walkEtcdTxn(keys, operation, selection);
    else if (operation.kind === 'put' && operation.ignoreValue)
      yield keys.get(operation.key)?.file ?? undefined;
  }
}

function* walkEtcdCompare(keys: EtcdKeys, compare: EtcdCompare): ValueWalk {
  // A digest for each key of a range takes too long here. `apply` pauses for these values itself.
  if (compare.rangeEnd !== '' && isEquality(compare.relation)) return;
  const [from, to] = findRanks(keys, compare);
  for (let at = from; at < to; at += 64) {
    const kvs = keys.slice(at, Math.min(to, at + 64));
    for (const kv of kvs) yield findComparedEtcdValue(kv, compare);
  }
}
