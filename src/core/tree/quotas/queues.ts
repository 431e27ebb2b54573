// What the jobs of each queue occupy, and which commands only move jobs along. A move passes at any quota,
// so its rule is one of the state machine, and changing it needs a new behaviour version.
import { holdsJobs, locateQueueFile, type Path } from '../../paths/index.ts';
import { KeyTree } from '../etcd/key-tree.ts';
import { fileLargePartBytes } from '../storage/large-values.ts';
import { quotaFileUsage } from './directory-quotas.ts';

/** How much a move may add for each job, which leaves room for its attempts, a longer name and a short error. */
const jobGrowthBytesMax = 256;

/** Covers the files of the jobs and of their ids. */
export type QueueUsage = {
  readonly jobCount: number;
  readonly idCount: number;
  readonly bytes: number;
  /** The part of `bytes` that a node with a data directory keeps on disk. */
  readonly largeValueBytes: number;
};

const noUsage: QueueUsage = { jobCount: 0, idCount: 0, bytes: 0, largeValueBytes: 0 };

type Item = { readonly key: string; readonly usage: QueueUsage };

/** Immutable. It is derived from the files, and is not part of snapshots or digests. */
export class QueueTotals {
  readonly all: QueueUsage;
  readonly #items: KeyTree<Item>;

  constructor(all = noUsage, items = new KeyTree<Item>()) {
    this.all = all;
    this.#items = items;
  }

  get(queue: string): QueueUsage {
    return this.#items.get(queue)?.usage ?? noUsage;
  }

  /** Counts a file that was added (1) or removed (-1). Returns the same object for an ordinary file. */
  withFile(path: Path, valueBytes: number, sign: 1 | -1): QueueTotals {
    const placement = locateQueueFile(path);
    if (placement === null) return this;
    const { part, queue: key } = placement;
    if (part !== 'ids' && !holdsJobs(part)) return this;
    const add = ({ bytes, idCount, jobCount, largeValueBytes }: QueueUsage): QueueUsage => ({
      jobCount: jobCount + (part === 'ids' ? 0 : sign),
      idCount: idCount + (part === 'ids' ? sign : 0),
      bytes: bytes + sign * quotaFileUsage(path, valueBytes),
      largeValueBytes: largeValueBytes + sign * fileLargePartBytes(path, valueBytes),
    });
    const usage = add(this.get(key));
    const items = usage.bytes === 0 ? this.#items.without(key) : this.#items.with({ key, usage });
    return new QueueTotals(add(this.all), items);
  }
}

/** The length of a file's value before and after a write. `null` means that it does not exist. */
export type FileChange = {
  readonly path: string;
  readonly before: number | null;
  readonly after: number | null;
};

/**
 * Returns the queue if the changes only move its jobs: they add no job, enlarge each by little, and give
 * each at most one id. Otherwise it returns `null`.
 */
export function findMovedQueue(changes: readonly FileChange[]): string | null {
  let queue: string | null = null;
  let [writtenCount, replacedCount, idCount, growthBytes] = [0, 0, 0, 0];
  for (const { after, before, path } of changes) {
    const placement = locateQueueFile(path);
    queue ??= placement?.queue ?? null;
    if (placement === null || placement.queue !== queue) return null;
    if (holdsJobs(placement.part)) {
      if (after !== null) writtenCount++;
      if (before !== null) replacedCount++;
      growthBytes += after === null ? 0 : path.length + after;
      growthBytes -= before === null ? 0 : path.length + before;
    } else if (placement.part === 'ids' && after === 0) idCount++;
    else if ((after ?? -1) > (before ?? -1)) return null;
  }
  const addsNoJob = writtenCount <= replacedCount && idCount <= writtenCount;
  return addsNoJob && growthBytes <= writtenCount * jobGrowthBytesMax ? queue : null;
}
