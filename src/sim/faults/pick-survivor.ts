import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';

/**
 * Picks a surviving voter that is not a majority by itself. Returns an empty list if there is none.
 */
export function pickSurvivor(
  { checkers, machines }: SimCluster,
  choice: number,
): readonly Machine[] {
  const inForce = checkers.cluster.votersInForce();
  const candidates = machines.filter(({ ids }) =>
    inForce.every((voters) => {
      const own = voters.filter((id) => ids.has(id)).length;
      return own > 0 && own * 2 <= voters.length;
    }),
  );
  const survivor = candidates[choice % candidates.length];
  return survivor === undefined ? [] : [survivor];
}
