// The plan says which worker should run which shards. It is stored, so that it outlasts the workers'
// leases. It decides only what is tried: the locks of the shards keep a wrong plan safe.
import { isRecord, parseRecord } from '../../../base/index.ts';
import type { Division, ShareWorker } from '../../../core/locks/index.ts';

export type Assignment = {
  readonly name: string;
  readonly restartMs: number;
  /** A worker gives up its last shards first. */
  readonly shards: readonly number[];
};

export type Plan = readonly Assignment[];

export type PlannedWorker = Omit<Assignment, 'shards'> & {
  /** It is expected back, so it keeps its shards but gets no others. */
  readonly isAway: boolean;
};

/**
 * Divides the shards evenly among the workers, with the fewest changes to `previous`. Unless `mayMove`, it only
 * gives out the shards that have no worker.
 */
export function assignShards(
  ids: readonly number[],
  previous: Plan,
  workers: readonly PlannedWorker[],
  mayMove = true,
): Plan {
  const free = new Set(ids);
  const shardsByName = new Map(previous.map(({ name, shards }) => [name, shards]));
  const next = workers.map((worker) => ({
    ...worker,
    shards: shardsByName.get(worker.name)?.filter((id) => free.delete(id)) ?? [],
  }));
  const present = next.filter(({ isAway }) => !isAway).map(({ shards }) => shards);
  if (mayMove) balance(present, free);
  else
    for (const id of free)
      present.reduce((least, one) => (one.length < least.length ? one : least)).push(id);
  return next.map(({ name, restartMs, shards }) => ({ name, restartMs, shards }));
}

function balance(shares: readonly number[][], free: ReadonlySet<number>): void {
  // The remainder of the division goes to those that have the most already.
  const sorted = shares.toSorted((a, b) => b.length - a.length);
  const total = sorted.reduce((sum, { length }) => sum + length, free.size);
  const quotaAt = (i: number): number => Math.ceil((total - i) / sorted.length);
  const spare = [...free, ...sorted.flatMap((shards, i) => shards.splice(quotaAt(i)))];
  for (const [i, shards] of sorted.entries())
    shards.push(...spare.splice(0, quotaAt(i) - shards.length));
}

/**
 * Returns the shards that the worker `name` should run. A shard that its planned worker refuses is lent to
 * one that does not, or else stays. The plan is unchanged, so no other shard moves.
 */
export function findOwnShards(
  plan: Plan,
  present: readonly Pick<ShareWorker, 'name' | 'refused'>[],
  name: string,
): number[] {
  const refusedByName = new Map(present.map((one) => [one.name, new Set(one.refused)]));
  const borrowers = present.filter(({ refused }) => refused !== undefined).map((one) => one.name);
  return plan.flatMap((planned) => {
    const refused = refusedByName.get(planned.name);
    if (!refused?.size) return planned.name === name ? planned.shards : [];
    const others = borrowers.filter((one) => one !== planned.name);
    const findOwner = (id: number): string => {
      for (let i = 0; refused.has(id) && i < others.length; i++) {
        const other = others[(id + i) % others.length] as string;
        if (!refusedByName.get(other)?.has(id)) return other;
      }
      return planned.name;
    };
    return planned.shards.filter((id) => findOwner(id) === name);
  });
}

export const formatPlan = ({ count, each }: Division, workers: Plan): string =>
  JSON.stringify({ count, each, workers });

/** A plan that is damaged, or is for another division, is empty. */
export function parsePlan(division: Division, text: string): Plan {
  const { count, each, workers } = parseRecord(text) ?? {};
  const isOwn = count === division.count && each === division.each;
  return isOwn && Array.isArray(workers) ? workers.filter(isAssignment) : [];
}

const isAssignment = (one: unknown): one is Assignment =>
  isRecord(one) &&
  typeof one['name'] === 'string' &&
  typeof one['restartMs'] === 'number' &&
  Array.isArray(one['shards']);
