// The files of a job that workers share. docs/guides/shards.md describes them.
import { limits, parseRecord } from '../../base/index.ts';

/** Holds a queue for each shard, and the directory of the workers. */
export const shareDirectoryName = '.share';
export const workersDirectoryName = 'workers';

/** The body of a worker's entry. */
export type ShareWorker = {
  readonly name: string;
  /** The number of shards in the job. */
  readonly count: number;
  /** How long its shards wait for it once it has left. */
  readonly restartMs: number;
  /** It has asked its tasks to stop, and takes no further shard. */
  readonly isLeaving: boolean;
};

const isShardCount = (count: unknown): count is number =>
  Number.isInteger(count) && Number(count) >= 1 && Number(count) <= limits.shardsMax;

/** Returns `null` for a file that no worker has written. */
export function parseShareWorker(body: string): ShareWorker | null {
  const { count, isLeaving, name, restartMs } = parseRecord(body) ?? {};
  if (typeof name !== 'string' || !isShardCount(count) || typeof restartMs !== 'number')
    return null;
  return { name, count, restartMs, isLeaving: isLeaving === true };
}

export type ShareSummary<Entry> = {
  readonly count: number;
  /** In the order of arrival. */
  readonly workers: readonly {
    readonly entry: Entry;
    readonly name: string;
    readonly shards: readonly number[];
  }[];
  readonly unowned: readonly number[];
};

/** Finds each worker's shards, given all entries of a job. */
export function summariseShare<Entry extends { readonly shard?: number; readonly token: number }>(
  entries: readonly Entry[],
  getBody: (entry: Entry) => string,
): ShareSummary<Entry> {
  const workers: { entry: Entry; name: string; shards: number[] }[] = [];
  const shardsByName = new Map<string, number[]>();
  const ownerByShard = new Map<number, string>();
  let count = 0;
  for (const entry of [...entries].sort((a, b) => a.token - b.token)) {
    if (entry.shard !== undefined) {
      if (!ownerByShard.has(entry.shard)) ownerByShard.set(entry.shard, getBody(entry));
      continue;
    }
    const worker = parseShareWorker(getBody(entry));
    if (worker === null) continue;
    const shards: number[] = [];
    count ||= worker.count;
    workers.push({ entry, name: worker.name, shards });
    // A later worker with the same name stands by.
    if (!shardsByName.has(worker.name)) shardsByName.set(worker.name, shards);
  }
  const unowned: number[] = [];
  for (let shard = 0; shard < count; shard++)
    (shardsByName.get(ownerByShard.get(shard) ?? '') ?? unowned).push(shard);
  return { count, workers, unowned };
}

/** Formats ascending ids as ranges, such as `0-3,7`. */
export function formatShards(shards: readonly number[]): string {
  const parts = shards.map((id, i) => {
    if (shards[i - 1] !== id - 1) return `,${id}`;
    return shards[i + 1] === id + 1 ? '' : `-${id}`;
  });
  return parts.join('').slice(1) || 'none';
}
