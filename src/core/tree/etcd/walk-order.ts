// Reads the etcd keys in the walk order of their paths, which differs from their byte order.
//
// The keys with a common prefix are contiguous in both orders. A search therefore splits the keys by
// the byte after their common prefix, sorts these groups by path, and descends into one of them.
import {
  commonPrefixLength,
  comparePaths,
  etcdKeyToPath,
  etcdPathPrefix,
  type Path,
} from '../../paths/index.ts';
import type { KeyTree } from './key-tree.ts';

/** An etcd key, and what a map of files has at its path. */
export type KeyedFile<F> = { readonly key: string; readonly file: F | null };

/** Up to this many keys are sorted instead of grouped. */
const sortedKeysMax = 64;

/** The keys with a rank in [from, to). No path of theirs precedes `start`, which is the path of `file`. */
type Group = {
  readonly start: Path;
  readonly from: number;
  readonly to: number;
  /** `null` unless it is a single key. */
  readonly file: unknown;
};

type Split = { readonly from: number; readonly to: number; readonly groups: readonly Group[] };

/** The last split at each depth, for the last tree only. The next search is usually close by. */
let lastSplits = new WeakMap<object, Split[]>();

/**
 * Calls `visit` with each file from `position` on, until it returns false. A `step` of -1 goes
 * backwards.
 */
export function visitInWalkOrder<F>(
  keys: KeyTree<KeyedFile<F>>,
  position: Path,
  step: 1 | -1,
  visit: (path: Path, file: F) => boolean,
): void {
  const splits = lastSplits.get(keys) ?? [];
  if (splits.length === 0) lastSplits = new WeakMap([[keys, splits]]);
  /** The index of the current group at each depth. Long keys would overflow the call stack. */
  const indexes: number[] = [];
  let isSeeking = true;
  const enter = (from: number, to: number): void => {
    const depth = indexes.length;
    if (splits[depth]?.from !== from || splits[depth].to !== to)
      splits[depth] = { from, to, groups: split(keys, from, to) };
    const { groups } = splits[depth] as Split;
    const edge = step > 0 ? 0 : groups.length - 1;
    indexes.push(isSeeking ? findGroup(groups, position) : edge);
  };
  for (enter(0, keys.size); indexes.length > 0; ) {
    const group = splits[indexes.length - 1]?.groups[indexes.at(-1) as number];
    if (group === undefined) indexes.pop();
    else if (group.file === null) {
      enter(group.from, group.to);
      continue;
    } else {
      const isPassed = isSeeking && step * comparePaths(group.start, position) < 0;
      if (!isPassed && !visit(group.start, group.file as F)) return;
      isSeeking = false;
    }
    if (indexes.length > 0) indexes.push((indexes.pop() as number) + step);
  }
}

/** Returns the index of the last group that does not start after `position`, or 0. */
function findGroup(groups: readonly Group[], position: Path): number {
  let [low, high] = [0, groups.length];
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (comparePaths((groups[middle] as Group).start, position) <= 0) low = middle;
    else high = middle;
  }
  return low;
}

const toGroup = ({ key, file }: KeyedFile<unknown>, from: number): Group => ({
  start: etcdKeyToPath(key),
  from,
  to: from + 1,
  file,
});

function split(keys: KeyTree<KeyedFile<unknown>>, from: number, to: number): Group[] {
  const groups =
    to - from <= sortedKeysMax
      ? keys.slice(from, to).map((kv, i) => toGroup(kv, from + i))
      : groupByNextByte(keys, from, to);
  return groups.sort((a, b) => comparePaths(a.start, b.start));
}

function groupByNextByte(keys: KeyTree<KeyedFile<unknown>>, from: number, to: number): Group[] {
  const at = (rank: number) => keys.slice(rank, rank + 1)[0] as KeyedFile<unknown>;
  const length = commonPrefixLength(at(from).key, at(to - 1).key);
  const groups: Group[] = [];
  for (let rank = from; rank < to; rank = (groups.at(-1) as Group).to) {
    const kv = at(rank);
    if (kv.key.length === length) groups.push(toGroup(kv, rank));
    else {
      const prefix = kv.key.slice(0, length + 1);
      // The character after 255 is not a byte, but compares as needed.
      const end = keys.rank(
        prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(length) + 1),
      );
      groups.push({ start: etcdPathPrefix(prefix) as Path, from: rank, to: end, file: null });
    }
  }
  return groups;
}
