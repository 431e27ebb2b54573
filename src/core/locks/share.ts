// The files of a job that workers share. docs/guides/jobs.md describes them.
import { limits, parseRecord } from '../../base/index.ts';

/** Holds a queue for each shard, and the two directories below. */
export const shareDirectoryName = '.share';
export const workersDirectoryName = 'workers';
/** Has an entry for each lease of a worker, also of one that stands by. */
export const leasesDirectoryName = 'leases';
export const layoutFileName = '.layout';
export const failuresDirectoryName = '.failures';
/** Begins the name of a named shard's queue. */
export const namedQueuePrefix = '=';

/** How a job is divided. */
export type Division = {
  /** The number of shards. With `each`, their limit. */
  readonly count: number;
  /** The absolute glob of the files that have a shard each. */
  readonly each?: string;
};

/** The body of a worker's entry. */
export type ShareWorker = Division & {
  readonly name: string;
  /** How long its shards wait for it once it has left. */
  readonly restartMs: number;
  /** It has asked its tasks to stop, and takes no further shard. */
  readonly isLeaving: boolean;
  /** The shards that keep failing on this worker. A worker that omits it runs only its planned shards. */
  readonly refused?: readonly number[];
  /** It reads the additions to the plan. A worker of 0.11.0 does not. */
  readonly readsAdditions?: boolean;
};

/** The division for which the checkpoints were written. */
export type ShareLayout = Division & {
  /** The number of conversions. */
  readonly generation: number;
};

/** The failures of a shard since its last progress. */
export type ShardFailures = {
  readonly count: number;
  readonly worker: string;
  /** The last one, masked. */
  readonly error: string;
};

export const toCheckpointsName = (generation: number): string =>
  generation === 0 ? 'checkpoints' : `checkpoints-${generation}`;

/** Returns the part of `path` that the only `*` of `glob` has matched. */
export const toShardName = (glob: string, path: string): string =>
  path.slice(glob.indexOf('*'), path.length - (glob.length - glob.indexOf('*') - 1));

export const isShardName = (name: string): boolean =>
  name !== '' && name.length <= limits.shardNameLengthMax;

export function toDivision({ count, each }: Record<string, unknown>): Division | null {
  if (typeof count !== 'number' || !Number.isInteger(count)) return null;
  if (count < 1 || count > limits.shardsMax) return null;
  return typeof each === 'string' ? { count, each } : { count };
}

/**
 * Returns `null` for a file that is no worker's entry. That includes the permanent barrier that
 * release 0.11.0 stored among the workers of a job.
 */
export function parseShareWorker(body: string): ShareWorker | null {
  const record = parseRecord(body) ?? {};
  const { isBarrier, isLeaving, name, readsAdditions, refused, restartMs } = record;
  const division = toDivision(record);
  if (typeof name !== 'string' || division === null || typeof restartMs !== 'number' || isBarrier)
    return null;
  const worker = {
    ...division,
    name,
    restartMs,
    isLeaving: isLeaving === true,
    ...(readsAdditions === true && { readsAdditions }),
  };
  return Array.isArray(refused) ? { ...worker, refused } : worker;
}

/** Returns `null` for a damaged file. */
export function parseShareLayout(body: string): ShareLayout | null {
  const record = parseRecord(body) ?? {};
  const [division, generation] = [toDivision(record), Number(record['generation'])];
  const isValid = division !== null && Number.isSafeInteger(generation) && generation >= 0;
  return isValid ? { ...division, generation } : null;
}

/** Returns `null` for a damaged file. */
export function parseShardFailures(body: string): ShardFailures | null {
  const { count, error, worker } = parseRecord(body) ?? {};
  if (!Number.isSafeInteger(count) || typeof error !== 'string' || typeof worker !== 'string')
    return null;
  return { count: Number(count), error, worker };
}

/** Formats ascending ids as ranges, such as `0-3,7`. */
export function formatShards(shards: readonly number[]): string {
  const parts = shards.map((id, i) => {
    if (shards[i - 1] !== id - 1) return `,${id}`;
    return shards[i + 1] === id + 1 ? '' : `-${id}`;
  });
  return parts.join('').slice(1) || 'none';
}
