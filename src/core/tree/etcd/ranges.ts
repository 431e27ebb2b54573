// Range reads. They use only immutable structures, so later writes and compactions do not affect them.
import { unreachable } from '../../../base/index.ts';
import type { Scan } from '../scans.ts';
import type { EtcdKeys } from './history.ts';
import { KeyTree } from './key-tree.ts';
import { EtcdKeyValue } from './key-value.ts';
import type { EtcdRangeResult } from './result-types.ts';
import { scanSort } from './sort.ts';
import type { EtcdState } from './state.ts';
import type { EtcdKeyRange, EtcdRange } from './types.ts';
import { scanSortByValue, type ValueScan } from './value-scans.ts';
import type { EtcdVersion } from './version.ts';

/** The number of keys that a scan examines between two yields, and the cost that it reports for them. */
const batchKeys = 1024;
const batchCost = 64;

/** Returns the ranks [from, to) of the keys in the range. */
export function findRanks(keys: EtcdKeys, { key, rangeEnd }: EtcdKeyRange): [number, number] {
  const from = keys.rank(key);
  if (rangeEnd === '') return [from, keys.get(key) === undefined ? from : from + 1];
  return [from, rangeEnd === '\0' ? keys.size : Math.max(from, keys.rank(rangeEnd))];
}

/** Returns the reason why `revision` cannot be read, or `null`. A revision of 0 or less means the latest. */
export function checkEtcdRevision(
  etcd: EtcdState,
  revision: number,
): 'compacted' | 'futureRevision' | null {
  if (revision > etcd.revision) return 'futureRevision';
  return revision > 0 && revision < etcd.compactRevision ? 'compacted' : null;
}

/** Returns the position in the history after a revision that `checkEtcdRevision` accepts. */
export const positionAfter = ({ history }: EtcdState, revision: number): number =>
  revision <= 0 ? history.endPosition : history.findPosition(revision + 1);

/**
 * Reads a single key without a scan. Returns `null` for any other range, for one with options that
 * affect the result, and if the key may have changed since the revision, which the caller must have checked.
 */
export function readEtcdKey({ keys }: EtcdState, range: EtcdRange): EtcdRangeResult | null {
  if (range.rangeEnd !== '' || range.countOnly || range.keysOnly || hasFilter(range)) return null;
  const kv = keys.get(range.key);
  if (range.revision > 0 && (kv === undefined || kv.modRevision > range.revision)) return null;
  const kvs = kv === undefined ? [] : [new EtcdKeyValue(kv)];
  return { kvs, count: kvs.length, more: false };
}

/** Returns an upper bound on the keys that reading a range holds at once, in the state `etcd`. */
export function countRetainedEtcdKeys({ keys, history }: EtcdState, range: EtcdRange): number {
  if (range.countOnly || range.rangeEnd === '') return 1;
  const [from, to] = findRanks(keys, range);
  // Every change since the revision could have deleted a key in the range.
  const changes =
    range.revision > 0 ? history.endPosition - history.findPosition(range.revision + 1) : 0;
  const count = to - from + changes;
  if (range.limit <= 0 || range.sortTarget !== 'key') return count;
  return Math.min(count, range.limit + (hasFilter(range) ? batchKeys : 1));
}

/** Reads a range. The caller must have checked its revision with `checkEtcdRevision`. */
export const scanEtcdRange = (etcd: EtcdState, range: EtcdRange): ValueScan<EtcdRangeResult> =>
  scanRangeAt(etcd, positionAfter(etcd, range.revision), range);

/** Returns all keys at a revision that `checkEtcdRevision` accepts. */
export const scanEtcdKeysAt = (etcd: EtcdState, revision: number): Scan<EtcdKeys> =>
  etcd.history.scanKeysAt(positionAfter(etcd, revision), etcd.keys);

/** Returns true if the result of a range is consecutive keys in ascending order. */
export const isEtcdKeySpan = (range: EtcdRange): boolean =>
  range.rangeEnd !== '' &&
  range.sortTarget === 'key' &&
  range.sortOrder !== 'descend' &&
  !range.countOnly &&
  !hasFilter(range);

function* scanKeysOfRange(
  { history, keys }: EtcdState,
  position: number,
  { key, rangeEnd }: EtcdKeyRange,
): Scan<EtcdKeys> {
  if (rangeEnd !== '') return yield* history.scanKeysAt(position, keys);
  const kv = yield* history.scanVersionAt(position, keys, key);
  return new KeyTree(kv === undefined ? [] : [kv]);
}

/** Reads a range before the change at `position`, ignoring the range's revision. */
export function* scanRangeAt(
  etcd: EtcdState,
  position: number,
  range: EtcdRange,
): ValueScan<EtcdRangeResult> {
  const isLatest = position === etcd.history.endPosition;
  const keys = isLatest ? etcd.keys : yield* scanKeysOfRange(etcd, position, range);
  const { sortOrder, sortTarget } = range;
  let [from, to] = findRanks(keys, range);
  const count = to - from;
  if (range.countOnly) return { kvs: [], count, more: false };
  const limit = range.limit > 0 ? range.limit : Number.POSITIVE_INFINITY;
  const isFiltered = hasFilter(range);
  const isByKey = sortTarget === 'key';
  const isReversed = isByKey && sortOrder === 'descend';
  // Without a sort order, etcd applies the limit before it sorts by the target.
  if (!isFiltered && (isByKey || sortOrder === 'none')) {
    if (isReversed) from = Math.max(from, to - limit - 1);
    else to = Math.min(to, from + limit + 1);
  }
  let kvs: EtcdKeyValue[] = [];
  for (let done = 0; done < to - from && !(isByKey && kvs.length > limit); done += batchKeys) {
    if (done > 0) yield batchCost;
    const batch = isReversed
      ? keys.slice(Math.max(from, to - done - batchKeys), to - done).reverse()
      : keys.slice(from + done, Math.min(to, from + done + batchKeys));
    for (const kv of batch) {
      if (isFiltered && !passesFilter(kv, range)) continue;
      kvs.push(new EtcdKeyValue(kv, !range.keysOnly || sortTarget === 'value'));
    }
  }
  if (!isByKey) kvs = yield* sortByTarget(kvs, sortTarget, sortOrder === 'descend' ? -1 : 1);
  const more = kvs.length > limit;
  if (more) kvs.length = limit;
  if (range.keysOnly && sortTarget === 'value') {
    for (const [i, kv] of kvs.entries()) {
      kv.file = null;
      if (i % batchKeys === batchKeys - 1) yield batchCost;
    }
  }
  return { kvs, count, more };
}

const hasFilter = (range: EtcdRange): boolean =>
  range.minModRevision !== 0 ||
  range.maxModRevision !== 0 ||
  range.minCreateRevision !== 0 ||
  range.maxCreateRevision !== 0;

const isWithin = (revision: number, min: number, max: number): boolean =>
  revision >= min && (max === 0 || revision <= max);

const passesFilter = (kv: EtcdVersion, range: EtcdRange): boolean =>
  isWithin(kv.modRevision, range.minModRevision, range.maxModRevision) &&
  isWithin(kv.createRevision, range.minCreateRevision, range.maxCreateRevision);

/** Keys that are equal in the target stay in ascending key order. */
function sortByTarget(
  kvs: EtcdKeyValue[],
  target: Exclude<EtcdRange['sortTarget'], 'key'>,
  sign: number,
): ValueScan<EtcdKeyValue[]> {
  switch (target) {
    case 'version':
      return scanSort(kvs, (a, b) => sign * (a.version - b.version));
    case 'create':
      return scanSort(kvs, (a, b) => sign * (a.createRevision - b.createRevision));
    case 'mod':
      return scanSort(kvs, (a, b) => sign * (a.modRevision - b.modRevision));
    case 'value':
      return scanSortByValue(kvs, sign);
    default:
      return unreachable(target);
  }
}
