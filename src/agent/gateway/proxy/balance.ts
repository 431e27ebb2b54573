import type { ProxiedInstance } from './instance.ts';

type Candidate = Pick<ProxiedInstance, 'endpoint' | 'open' | 'errorRate'>;

/** Error rates that differ by at most this much count as equal. */
export const errorRateTolerance = 0.1;
/**
 * An instance counts as overloaded if it has more than this many open requests and its load,
 * relative to its weight, exceeds another instance's by the factor below.
 */
const overloadOpenMin = 8;
const overloadFactor = 4;

/**
 * Picks a random instance by weight, then picks a second one and uses it instead if it is less
 * busy.
 */
export function chooseInstance<T extends Candidate>(
  candidates: readonly T[],
  random: () => number,
): T | null {
  const first = draw(candidates, null, random);
  const second = draw(candidates, first, random);
  if (first === null || second === null) return first;
  return shouldDivert(first, second) ? second : first;
}

function shouldDivert(from: Candidate, to: Candidate): boolean {
  // Never divert to an instance with more errors: one that fails quickly always looks idle.
  if (to.errorRate > from.errorRate + errorRateTolerance) return false;
  if (from.endpoint.weight === to.endpoint.weight) return to.open < from.open;
  // An instance with a low weight is idle most of the time, so a plain comparison would give it far more than its share.
  const load = from.open / from.endpoint.weight;
  return (
    from.open > overloadOpenMin && load > (overloadFactor * (to.open + 1)) / to.endpoint.weight
  );
}

function draw<T extends Candidate>(
  candidates: readonly T[],
  excluded: T | null,
  random: () => number,
): T | null {
  let total = -(excluded?.endpoint.weight ?? 0);
  for (const { endpoint } of candidates) total += endpoint.weight;
  let remaining = random() * total;
  let last: T | null = null;
  for (const candidate of candidates) {
    if (candidate === excluded) continue;
    last = candidate;
    remaining -= candidate.endpoint.weight;
    if (remaining < 0) break;
  }
  return last;
}
