// What the parts of a queue share.
import { getErrorCode, limits } from '../../../base/index.ts';
import { type QueuePart, toQueuePath } from '../../../core/paths/index.ts';
import { transactionBytes } from '../../../protocol/native/index.ts';
import type { CallOptions, ListOptions } from '../../common/index.ts';
import type {
  Compare,
  Decision,
  Event,
  Guarded,
  Operation,
  Transaction,
  WatchOptions,
} from '../../data/index.ts';
import type { Listing, PendingWork } from '../../transport/index.ts';
import type { Runner } from '../runner.ts';
import type { JobClient, JobDeps } from '../types.ts';
import type { WorkSettings } from './arguments.ts';

/** A queue, and a client of the whole tree. */
export type QueueSite = {
  readonly path: string;
  readonly deps: JobDeps;
  readonly pendingWork: PendingWork;
  readonly client: Pick<JobClient, 'read' | 'revision' | 'set' | 'walk'> & {
    transact(transaction: Transaction, options?: Guarded<CallOptions>): Promise<Decision>;
    list(path: string, options: ListOptions): Listing<string>;
    watchTransactions(glob: string, options: WatchOptions): AsyncIterable<readonly Event[]>;
  };
};

/** One call of `work`. */
export type Work = QueueSite & { readonly runner: Runner; readonly settings: WorkSettings };

/** Both leave room for what a caller adds to each transaction. */
const batchPartsMax = limits.transactionOperationsMax - 2;
const batchBytesMax = limits.transactionBytesMax / 4;

/** Removes as many items from the front as fit in one transaction, and at least one. */
export function takeBatch<Item>(
  items: Item[],
  toParts: (item: Item) => readonly (Compare | Operation)[],
): Item[] {
  let [count, partCount, bytes] = [0, 0, 0];
  for (const item of items) {
    const parts = toParts(item);
    partCount += parts.length;
    bytes += transactionBytes(parts);
    if (count > 0 && (partCount > batchPartsMax || bytes > batchBytesMax)) break;
    count++;
  }
  return items.splice(0, count);
}

/** Lists a directory of the queue, which does not exist while it is empty. */
export async function listNames(
  { client, path }: QueueSite,
  part: QueuePart,
  options: ListOptions,
): Promise<string[]> {
  try {
    return await client.list(toQueuePath(path, part), options).toArray();
  } catch (error) {
    if (getErrorCode(error) === 'ERR_NO_ENTRY') return [];
    throw error;
  }
}

export const toBaseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
