import type { NodeStart } from '../../../protocol/index.ts';

/**
 * Returns true if the boot history `own` does not include the start `known`, which means that the
 * data directory is reverted.
 */
export function lacksStart(own: readonly NodeStart[], known: NodeStart): boolean {
  const [oldest] = own;
  if (oldest === undefined || known.boot < oldest.boot) return false;
  const { boot, nonce, beats } = known;
  return !own.some((start) => start.boot === boot && start.nonce === nonce && start.beats >= beats);
}

/** Returns true if `own` contains an earlier start that `theirs` lacks. */
const ranSinceCopy = (own: readonly NodeStart[], theirs: readonly NodeStart[]): boolean =>
  own.slice(0, -1).some((start) => lacksStart(theirs, start));

/**
 * Decides between two copies of a data directory. Returns true if the one with the boot history
 * `own` should keep the node id: it has run since the copy was made, or it wins the tie-break by
 * nonce.
 */
export function ranLast(own: readonly NodeStart[], theirs: readonly NodeStart[]): boolean {
  const hasRunSinceCopy = ranSinceCopy(own, theirs);
  if (hasRunSinceCopy !== ranSinceCopy(theirs, own)) return hasRunSinceCopy;
  return (theirs.at(-1)?.nonce ?? '') < (own.at(-1)?.nonce ?? '');
}

/** Merges two lists of node starts, sorted by boot number. */
export function mergeStarts(own: readonly NodeStart[], known: readonly NodeStart[]): NodeStart[] {
  const all = new Map<string, NodeStart>();
  for (const start of [...own, ...known]) {
    const before = all.get(start.nonce);
    if (before === undefined || before.beats < start.beats) all.set(start.nonce, start);
  }
  return [...all.values()].sort((a, b) => a.boot - b.boot);
}
