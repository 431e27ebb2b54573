// Estimates the memory of a read before it runs. Values are reserved later, part by part.
import { limits } from '../../../../base/index.ts';
import {
  countRetainedEtcdKeys,
  type EtcdOperation,
  type EtcdRange,
  type EtcdState,
} from '../../../../core/tree/index.ts';
import { etcdEstimates } from '../flow/estimates.ts';

/** @param deletedCount Keys that are missing from `etcd`, but that the range may still return. */
export function estimateRange(etcd: EtcdState, range: EtcdRange, deletedCount = 0): number {
  const { copiedKey, pastIndex, sortedKey } = etcdEstimates;
  const count = countRetainedEtcdKeys(etcd, range) + deletedCount;
  const isPast = range.revision > 0 && range.revision < etcd.revision;
  const indexBytes = isPast && range.rangeEnd !== '' ? pastIndex : 0;
  // A sort by value holds one whole value as its pivot.
  if (range.sortTarget === 'value')
    return indexBytes + count * sortedKey + limits.etcdRequestBytesMax;
  return indexBytes + count * copiedKey;
}

/** Assumes the larger branch of each transaction. */
export function estimateResults(
  etcd: EtcdState,
  operation: EtcdOperation,
  deletedCount: number,
): number {
  if (operation.kind === 'put') return 0;
  if (operation.kind === 'range') return estimateRange(etcd, operation, deletedCount);
  if (operation.kind === 'deleteRange')
    return operation.prevKv ? deletedCount * etcdEstimates.copiedKey : 0;
  const add = (sum: number, each: EtcdOperation): number =>
    sum + estimateResults(etcd, each, deletedCount);
  return Math.max(operation.success.reduce(add, 0), operation.failure.reduce(add, 0));
}

/** Counts the compares and operations at all levels. */
export function countTxnItems(operation: EtcdOperation): number {
  if (operation.kind !== 'txn') return 0;
  return operation.failure.reduce(
    addItems,
    operation.success.reduce(addItems, operation.compares.length),
  );
}

const addItems = (sum: number, operation: EtcdOperation): number =>
  sum + 1 + countTxnItems(operation);
