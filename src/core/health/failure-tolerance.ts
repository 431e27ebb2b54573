import { limits } from '../../base/index.ts';

/** Two voters without a link, by their positions in the list of healthy voters. */
export type UnlinkedPair = readonly [number, number];

/**
 * Returns how many of the healthy voters can fail, in the worst case, so that the others still elect
 * a leader.
 */
export function computeFailureTolerance(
  healthyCount: number,
  quorum: number,
  pairs: readonly UnlinkedPair[],
): number {
  if (pairs.length === 0) return Math.max(0, healthyCount - quorum);
  // Bounds the search. Only a joint membership has more voters.
  const count = Math.min(healthyCount, limits.votersMax);
  const all = 2 ** count - 1;
  const reachedByVoter = Array.from({ length: count }, (_, voter) =>
    pairs.reduce((set, [a, b]) => set & ~(a === voter ? 1 << b : b === voter ? 1 << a : 0), all),
  );
  let tolerance = count - quorum;
  for (let lost = 0; lost <= all && tolerance > 0; lost++) {
    const lostCount = countBits(lost);
    if (lostCount <= tolerance && !canElect(all & ~lost, reachedByVoter, quorum))
      tolerance = lostCount - 1;
  }
  return Math.max(0, tolerance);
}

/**
 * Returns true if the voters in the bit set `running` elect a leader whichever has the longest log.
 * A voter that reaches no quorum cannot win, and with the longest log it votes for no other, so it
 * counts as lost.
 */
function canElect(running: number, reachedByVoter: readonly number[], quorum: number): boolean {
  const eligible = reachedByVoter.reduce(
    (set, reached, voter) => (countBits(reached & set) < quorum ? set & ~(1 << voter) : set),
    running,
  );
  return eligible !== 0 && (eligible === running || canElect(eligible, reachedByVoter, quorum));
}

function countBits(set: number): number {
  let count = 0;
  for (let rest = set; rest !== 0; rest &= rest - 1) count++;
  return count;
}
