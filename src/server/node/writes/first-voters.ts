// A cluster is bootstrapped or restored by one voter. Until enough of its seeds have joined, a write
// would exist on a single disk, although the operator has asked for several.
import { limits, majority } from '../../../base/index.ts';
import { awaitsSeedsName, nodeFile, slotPath, slotsDirectory } from '../../../core/paths/index.ts';
import { children, fileAt, type TreeState } from '../../../core/tree/index.ts';

/**
 * Returns how many more voters a new or restored cluster needs before it accepts writes. The first
 * voter marks that phase with a file, which it deletes when this function returns 0, so a cluster
 * that shrinks later keeps accepting writes.
 */
export function countMissingVoters(state: TreeState, seedCount: number): number {
  const { voters } = state.membership;
  const missing = majority(seedCount) - voters.length;
  if (missing <= 0) return 0;
  if (voters.every((id) => fileAt(state, nodeFile(id, awaitsSeedsName)) === null)) return 0;
  // A restored cluster may have fewer slots than seeds, and would then wait for ever.
  return Math.min(missing, countEmptySlots(state));
}

function countEmptySlots(state: TreeState): number {
  if ((state.directories.get(slotsDirectory) ?? 0) > limits.slotsMax) return 0;
  const names = [...children(state, slotsDirectory)];
  return names.filter((name) => fileAt(state, slotPath(name))?.body.length === 0).length;
}
