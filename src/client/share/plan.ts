// The plan says which worker should run which shards. It is stored, so that it outlasts the workers'
// leases. It decides only what is tried: the locks of the shards keep a wrong plan safe.
import { isRecord, parseRecord } from '../../base/index.ts';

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

/** Divides `count` shards evenly among the workers, with the fewest changes to `previous`. */
export function assignShards(
  count: number,
  previous: Plan,
  workers: readonly PlannedWorker[],
): Plan {
  const free = new Set(Array.from({ length: count }, (_, id) => id));
  const shardsByName = new Map(previous.map(({ name, shards }) => [name, shards]));
  const next = workers.map((worker) => ({
    ...worker,
    shards: shardsByName.get(worker.name)?.filter((id) => free.delete(id)) ?? [],
  }));
  // The remainder of the division goes to those that have the most already.
  const present = next
    .filter(({ isAway }) => !isAway)
    .sort((a, b) => b.shards.length - a.shards.length);
  const total = present.reduce((sum, { shards }) => sum + shards.length, free.size);
  const quotaAt = (i: number): number => Math.ceil((total - i) / present.length);
  const spare = [...free, ...present.flatMap(({ shards }, i) => shards.splice(quotaAt(i)))];
  for (const [i, { shards }] of present.entries())
    shards.push(...spare.splice(0, quotaAt(i) - shards.length));
  return next.map(({ name, restartMs, shards }) => ({ name, restartMs, shards }));
}

/** Gives `shard` to the candidate with the fewest shards, which `assignShards` then lets keep it. */
export function handOver(plan: Plan, shard: number, candidates: ReadonlySet<string>): Plan {
  const [receiver] = plan
    .filter(({ name }) => candidates.has(name))
    .sort((a, b) => a.shards.length - b.shards.length);
  if (receiver === undefined) return plan;
  return plan.map((one) => ({
    ...one,
    shards: one === receiver ? [shard, ...one.shards] : one.shards.filter((id) => id !== shard),
  }));
}

export const formatPlan = (count: number, workers: Plan): string =>
  JSON.stringify({ count, workers });

/** A plan that is damaged, or is for another count, is empty. */
export function parsePlan(count: number, text: string): Plan {
  const { count: planned, workers } = parseRecord(text) ?? {};
  return planned === count && Array.isArray(workers) ? workers.filter(isAssignment) : [];
}

const isAssignment = (one: unknown): one is Assignment =>
  isRecord(one) &&
  typeof one['name'] === 'string' &&
  typeof one['restartMs'] === 'number' &&
  Array.isArray(one['shards']);
