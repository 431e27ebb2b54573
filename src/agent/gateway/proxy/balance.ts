import type { ProxiedInstance } from './instance.ts';

type Candidate = Pick<ProxiedInstance, 'endpoint' | 'open' | 'errorRate'>;

/** Error rates that differ by at most this much count as equal. */
export const errorRateTolerance = 0.1;
/** An instance is overloaded above this many open requests, if it also has this multiple of another's load per weight. */
const overloadOpenMin = 8;
const overloadFactor = 4;

/** Draws an instance by weight, then lets a second one take the request if that one is less busy. */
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
  // An instance that fails quickly always looks idle.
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
