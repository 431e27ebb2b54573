// The types and functions that the parts of a queue share.
import { getErrorCode } from '../../../base/index.ts';
import { type QueuePart, toQueuePath } from '../../../core/paths/index.ts';
import type { CallOptions, ListOptions } from '../../common/index.ts';
import type { Decision, Event, Guarded, Transaction, WatchOptions } from '../../data/index.ts';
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
